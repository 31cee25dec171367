package main

import (
	"log"
	"math/rand"
	"slices"
	"time"

	"pairs/kit"
)

const (
	heartbeatInterval = 100 * time.Millisecond
	electionTimeout   = time.Second
	batchBytes        = 1 << 20
)

// An Entry without a key changes nothing.
type Entry struct {
	Term       int
	Key, Value string
}

// A Record of the journal sets the term and the vote, and replaces the log from an index on.
type Record struct {
	Term    int
	Vote    string
	From    int
	Entries []Entry
}

type VoteRequest struct {
	Term, LastIndex, LastTerm int
	Candidate                 string
}

type AppendRequest struct {
	Term, PreviousIndex, PreviousTerm, Commit int
	Leader                                    string
	Entries                                   []Entry
}

type Reply struct {
	Term     int
	Accepted bool
	Next     int // where the leader should continue after a rejected append
}

var (
	peers    = kit.Names("PEERS")
	majority = (len(peers)+1)/2 + 1

	monitor  kit.Monitor // guards everything below, and the data
	journal  kit.Journal
	term     int
	vote     string
	entries  = []Entry{{}} // the log, whose first real entry has the index 1
	commit   int
	leader   string
	matched  map[string]int
	deadline time.Time
)

func lastIndex() int { return len(entries) - 1 }

func replay(record Record) {
	term, vote = record.Term, record.Vote
	entries = append(entries[:record.From], record.Entries...)
}

func persist(record Record) {
	journal.Append(kit.JSON(record))
	replay(record)
	monitor.Notify()
}

func postponeElection() {
	deadline = time.Now().Add(electionTimeout + time.Duration(rand.Int63n(int64(electionTimeout))))
}

func observeTerm(seen int) {
	if seen > term {
		leader = ""
		persist(Record{Term: seen, From: len(entries)})
	}
}

func commitUpTo(index int) {
	for commit < index {
		commit++
		apply(entries[commit])
	}
	monitor.Notify()
}

// propose appends an entry to the leader's log, and returns its index.
func propose(key, value string) int {
	persist(Record{term, vote, len(entries), []Entry{{term, key, value}}})
	return lastIndex()
}

func receiveVoteRequest(request VoteRequest) Reply {
	monitor.Lock()
	defer monitor.Unlock()
	observeTerm(request.Term)
	lastTerm := entries[lastIndex()].Term
	upToDate := request.LastTerm > lastTerm || request.LastTerm == lastTerm && request.LastIndex >= lastIndex()
	if request.Term < term || !upToDate || vote != "" && vote != request.Candidate {
		return Reply{Term: term}
	}
	persist(Record{Term: term, Vote: request.Candidate, From: len(entries)})
	postponeElection()
	return Reply{Term: term, Accepted: true}
}

func receiveAppend(request AppendRequest) Reply {
	monitor.Lock()
	defer monitor.Unlock()
	observeTerm(request.Term)
	if request.Term < term {
		return Reply{Term: term}
	}
	leader = request.Leader
	defer postponeElection()
	if request.PreviousIndex > lastIndex() {
		return Reply{Term: term, Next: len(entries)}
	}
	if conflict := entries[request.PreviousIndex].Term; conflict != request.PreviousTerm {
		return Reply{Term: term, Next: slices.IndexFunc(entries, func(entry Entry) bool { return entry.Term == conflict })}
	}
	for offset, entry := range request.Entries {
		if index := request.PreviousIndex + 1 + offset; index > lastIndex() || entries[index].Term != entry.Term {
			persist(Record{term, vote, index, request.Entries[offset:]})
			break
		}
	}
	commitUpTo(min(request.Commit, request.PreviousIndex+len(request.Entries)))
	return Reply{Term: term, Accepted: true}
}

// call releases the lock during the request. It returns whether there was a reply.
func call(peer, path string, request any) (reply Reply, answered bool) {
	monitor.Unlock()
	err := kit.Call(peer, path, request, &reply, time.Second)
	monitor.Lock()
	if err != nil {
		return Reply{}, false
	}
	observeTerm(reply.Term)
	return reply, true
}

func advanceCommit() {
	indexes := []int{lastIndex()}
	for _, peer := range peers {
		indexes = append(indexes, matched[peer])
	}
	slices.Sort(indexes)
	if index := indexes[len(indexes)-majority]; entries[index].Term == term {
		commitUpTo(index)
	}
}

func replicate(peer string, ownTerm, next int) {
	monitor.Lock()
	defer monitor.Unlock()
	for term == ownTerm {
		end := next
		for size := 0; end < len(entries) && size < batchBytes; end++ {
			size += len(entries[end].Value)
		}
		request := AppendRequest{term, next - 1, entries[next-1].Term, commit, kit.Name, slices.Clone(entries[next:end])}
		reply, answered := call(peer, "/append", request)
		switch {
		case term != ownTerm:
			return
		case reply.Accepted:
			next, matched[peer] = end, end-1
			advanceCommit()
		case answered:
			next = reply.Next
		}
		monitor.Await(heartbeatInterval, func() bool { return answered && next < len(entries) })
	}
}

func lead() {
	log.Printf("INFO leading in term %d", term)
	leader, matched = kit.Name, map[string]int{}
	first := propose("", "")
	for _, peer := range peers {
		go replicate(peer, term, first)
	}
}

func standForElection() {
	leader = ""
	persist(Record{Term: term + 1, Vote: kit.Name, From: len(entries)})
	postponeElection()
	request := VoteRequest{term, lastIndex(), entries[lastIndex()].Term, kit.Name}
	votes := 1
	for _, peer := range peers {
		go func() {
			monitor.Lock()
			defer monitor.Unlock()
			if reply, _ := call(peer, "/vote", request); reply.Accepted && term == request.Term {
				votes++
				if votes == majority {
					lead()
				}
			}
		}()
	}
}

func startRaft() {
	records := kit.Load("journal")
	for _, record := range records {
		replay(kit.Parse[Record](record))
	}
	journal = kit.Replace("journal", records)
	postponeElection()
	kit.RPC("/vote", receiveVoteRequest)
	kit.RPC("/append", receiveAppend)
	go func() {
		for range time.Tick(heartbeatInterval / 2) {
			monitor.Lock()
			if leader == kit.Name {
				postponeElection()
			} else if time.Now().After(deadline) {
				standForElection()
			}
			monitor.Unlock()
		}
	}()
}
