// A key-value store on Raft. Reads do not enter the log: the leader confirms with a majority that it still leads.
package main

import (
	"log"
	"math/rand"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"heldout/shared/kit"
)

const (
	heartbeat       = 100 * time.Millisecond
	electionTimeout = time.Second
	writeTimeout    = 1500 * time.Millisecond
	batchBytes      = 512 << 10
)

// An Entry without a key is the one with which a leader begins its term.
type Entry struct {
	Term       int64
	Key, Value string
}

// A Record holds either the term and the vote, or an entry that replaces the log from Index on.
type Record struct {
	Term  int64  `json:",omitempty"`
	Vote  string `json:",omitempty"`
	Index int    `json:",omitempty"`
	Entry *Entry `json:",omitempty"`
}

type VoteRequest struct {
	Term, LastTerm int64
	LastIndex      int
	Candidate      string
}

type AppendRequest struct {
	Term, PreviousTerm int64
	Previous, Commit   int
	Leader             string
	Entries            []Entry
}

type Reply struct {
	Term int64
	OK   bool
	Next int
}

var (
	peers, addresses = kit.Peers()
	majority         = (len(peers)+1)/2 + 1

	// The term changes only under the mutex, but can be read while another thread waits for the disk.
	term atomic.Int64

	mutex        sync.Mutex
	changed      = sync.NewCond(&mutex)
	journal      *kit.Journal[Record]
	vote, leader string
	entries      = []Entry{{}}
	commit       int
	matched      map[string]int
	electionAt   time.Time
	values       = map[string]string{}
)

func last() int { return len(entries) - 1 }

func leads(inTerm int64) bool { return leader == kit.Name && term.Load() == inTerm }

func postponeElection() {
	electionAt = time.Now().Add(electionTimeout + time.Duration(rand.Int63n(int64(electionTimeout))))
}

func saveVote(newTerm int64, candidate string) {
	term.Store(newTerm)
	vote = candidate
	journal.Append(Record{Term: newTerm, Vote: candidate})
}

func observe(otherTerm int64) {
	if otherTerm > term.Load() {
		if leader == kit.Name {
			log.Printf("INFO stepping down in term %d", otherTerm)
			postponeElection()
		}
		leader = ""
		saveVote(otherTerm, "")
		changed.Broadcast()
	}
}

func saveEntries(index int, added ...Entry) {
	var records []Record
	for offset := range added {
		records = append(records, Record{Index: index + offset, Entry: &added[offset]})
	}
	journal.Append(records...)
	entries = append(entries[:index], added...)
	changed.Broadcast()
}

func commitTo(index int) {
	for commit < index {
		commit++
		if entry := entries[commit]; entry.Key != "" {
			values[entry.Key] = entry.Value
		}
		changed.Broadcast()
	}
}

func advanceCommit() {
	indexes := []int{last()}
	for _, peer := range peers {
		indexes = append(indexes, matched[peer])
	}
	slices.Sort(indexes)
	if index := indexes[len(indexes)-majority]; entries[index].Term == term.Load() {
		commitTo(index)
	}
}

func onVote(request VoteRequest) Reply {
	mutex.Lock()
	defer mutex.Unlock()
	observe(request.Term)
	lastTerm := entries[last()].Term
	current := request.LastTerm > lastTerm || request.LastTerm == lastTerm && request.LastIndex >= last()
	granted := request.Term == term.Load() && current && (vote == "" || vote == request.Candidate)
	if granted {
		saveVote(request.Term, request.Candidate)
		postponeElection()
	}
	return Reply{Term: term.Load(), OK: granted}
}

func onAppend(request AppendRequest) Reply {
	mutex.Lock()
	defer mutex.Unlock()
	observe(request.Term)
	if request.Term < term.Load() {
		return Reply{Term: term.Load()}
	}
	leader = request.Leader
	defer postponeElection()
	if request.Previous > last() {
		return Reply{Term: request.Term, Next: last() + 1}
	}
	if conflict := entries[request.Previous].Term; conflict != request.PreviousTerm {
		next := request.Previous
		for next > commit+1 && entries[next-1].Term == conflict {
			next--
		}
		return Reply{Term: request.Term, Next: next}
	}
	for offset, entry := range request.Entries {
		if index := request.Previous + 1 + offset; index > last() || entries[index].Term != entry.Term {
			saveEntries(index, request.Entries[offset:]...)
			break
		}
	}
	verified := request.Previous + len(request.Entries)
	commitTo(min(request.Commit, verified))
	return Reply{Term: request.Term, OK: true, Next: verified + 1}
}

func replicate(peer string, inTerm int64, next int) {
	mutex.Lock()
	defer mutex.Unlock()
	for leads(inTerm) {
		request := AppendRequest{
			Term: inTerm, Leader: kit.Name, Commit: commit, Previous: next - 1, PreviousTerm: entries[next-1].Term,
		}
		for index, size := next, 0; index <= last() && size < batchBytes; index++ {
			request.Entries = append(request.Entries, entries[index])
			size += len(entries[index].Value) + 64
		}
		mutex.Unlock()
		sent := time.Now()
		reply, err := kit.Call[Reply](addresses[peer], "/raft/append", request)
		mutex.Lock()
		if err == nil {
			observe(reply.Term)
		}
		if err == nil && leads(inTerm) {
			next = reply.Next
			if reply.OK {
				matched[peer] = max(matched[peer], next-1)
				advanceCommit()
			}
		}
		for leads(inTerm) && (err != nil || next > last()) && time.Since(sent) < heartbeat {
			changed.Wait()
		}
	}
}

func campaign() {
	leader = ""
	saveVote(term.Load()+1, kit.Name)
	postponeElection()
	request := VoteRequest{Term: term.Load(), Candidate: kit.Name, LastIndex: last(), LastTerm: entries[last()].Term}
	votes := 0
	count := func() {
		if votes++; votes != majority {
			return
		}
		log.Printf("INFO became leader in term %d", request.Term)
		leader = kit.Name
		matched = map[string]int{}
		saveEntries(last()+1, Entry{Term: request.Term})
		advanceCommit()
		for _, peer := range peers {
			go replicate(peer, request.Term, last())
		}
	}
	count()
	for _, peer := range peers {
		go func() {
			reply, err := kit.Call[Reply](addresses[peer], "/raft/vote", request)
			if err != nil {
				return
			}
			mutex.Lock()
			defer mutex.Unlock()
			observe(reply.Term)
			if reply.OK && term.Load() == request.Term {
				count()
			}
		}()
	}
}

// confirm reports whether a majority has not yet moved to a later term.
func confirm(inTerm int64) bool {
	answers := make(chan bool, len(peers))
	for _, peer := range peers {
		go func() {
			peerTerm, err := kit.Call[int64](addresses[peer], "/raft/term", kit.Name)
			answers <- err == nil && peerTerm <= inTerm
		}()
	}
	confirmed := 1
	for waiting := len(peers); waiting > 0 && confirmed < majority; waiting-- {
		if <-answers {
			confirmed++
		}
	}
	return confirmed >= majority
}

func read(r *http.Request, body []byte) (int, []byte) {
	mutex.Lock()
	knownLeader, inTerm := leader, term.Load()
	caughtUp := entries[commit].Term == inTerm
	value, present := values[r.PathValue("key")]
	mutex.Unlock()
	switch {
	case knownLeader != kit.Name:
		return kit.Forward(r, body, addresses[knownLeader])
	case !caughtUp && !kit.Bad:
		return 503, []byte("the leader is not ready")
	case !confirm(inTerm):
		return 503, []byte("no quorum")
	case !present:
		return 404, nil
	}
	return 200, []byte(value)
}

func write(r *http.Request, body []byte) (int, []byte) {
	mutex.Lock()
	if knownLeader := leader; knownLeader != kit.Name {
		mutex.Unlock()
		return kit.Forward(r, body, addresses[knownLeader])
	}
	defer mutex.Unlock()
	began, inTerm, index := time.Now(), term.Load(), last()+1
	saveEntries(index, Entry{inTerm, r.PathValue("key"), string(body)})
	advanceCommit()
	for commit < index && leads(inTerm) && time.Since(began) < writeTimeout {
		changed.Wait()
	}
	if commit >= index && entries[index].Term == inTerm {
		return 200, nil
	}
	return 504, []byte("not committed in time")
}

func status(*http.Request, []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	return 200, kit.JSON(map[string]any{"leader": leader, "term": term.Load(), "commit": commit})
}

func ready(*http.Request, []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	if leader == "" || commit == 0 {
		return 503, nil
	}
	return 200, nil
}

func main() {
	records := kit.Load[Record]("raft.log")
	for _, record := range records {
		if record.Entry != nil {
			entries = append(entries[:record.Index], *record.Entry)
		} else {
			term.Store(record.Term)
			vote = record.Vote
		}
	}
	journal = kit.Replace("raft.log", records)
	postponeElection()
	go func() {
		for range time.Tick(heartbeat / 2) {
			mutex.Lock()
			if leader != kit.Name && time.Now().After(electionAt) {
				campaign()
			}
			changed.Broadcast()
			mutex.Unlock()
		}
	}()
	kit.RPC("/raft/vote", onVote)
	kit.RPC("/raft/append", onAppend)
	kit.RPC("/raft/term", func(string) int64 { return term.Load() })
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Handle("GET /status", status)
	kit.Handle("GET /ready", ready)
	kit.Serve()
}
