// The status posts of users, in a log that three nodes replicate with Raft. Reads go through the log too.
package main

import (
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const journalPath, heartbeat, rpcTimeout = "raft.journal", 100 * time.Millisecond, 500 * time.Millisecond

type entry struct {
	Term int
	User string
	Post *int // nil for a read
}

// A record holds the term and the vote, and replaces the entries from Index on.
type record struct {
	Term, Index int
	Vote        string
	Entries     []entry
}

type message struct {
	Term, Index, LogTerm, Commit int
	From                         string
	Entries                      []entry
	OK                           bool
}

var (
	self, peers  = os.Getenv("ADDRESS"), strings.Split(os.Args[1], ",")
	mutex        sync.Mutex
	changed      = sync.NewCond(&mutex)
	journal      *os.File
	entries      = []entry{{}}
	term, commit int
	vote, leader string
	electionTime time.Time
)

func persist(index int, added ...entry) {
	writeSynced(journal, encode(record{term, index, vote, added}))
	entries = append(entries[:index], added...)
	changed.Broadcast()
}

func postponeElection() {
	electionTime = time.Now().Add(4*heartbeat + rand.N(4*heartbeat))
}

func observe(seen int) {
	if seen > term {
		term, vote, leader = seen, "", ""
		persist(len(entries))
	}
}

func onVote(_ *http.Request, m message) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	observe(m.Term)
	last := len(entries) - 1
	upToDate := m.LogTerm > entries[last].Term || m.LogTerm == entries[last].Term && m.Index >= last
	granted := m.Term == term && upToDate && (vote == "" || vote == m.From)
	if granted {
		vote = m.From
		persist(len(entries))
		postponeElection()
	}
	return message{Term: term, OK: granted}, nil
}

// onAppend answers with the index of the entry that it wants next.
func onAppend(_ *http.Request, m message) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	if observe(m.Term); m.Term < term {
		return message{Term: term}, nil
	}
	if leader != m.From {
		leader = m.From
		log.Printf("following %s in term %d", leader, term)
	}
	defer postponeElection()
	if m.Index >= len(entries) || entries[m.Index].Term != m.LogTerm {
		return message{Term: term, Index: max(commit+1, min(len(entries), m.Index-100))}, nil
	}
	for i, e := range m.Entries {
		if index := m.Index + 1 + i; index == len(entries) || entries[index].Term != e.Term {
			persist(index, m.Entries[i:]...)
			break
		}
	}
	commit = max(commit, min(m.Commit, m.Index+len(m.Entries)))
	changed.Broadcast()
	return message{Term: term, Index: m.Index + len(m.Entries) + 1, OK: true}, nil
}

// exchange releases the mutex during a call. It reports whether an answer came in the message's term.
func exchange(peer, path string, m message) (answer message, current bool) {
	mutex.Unlock()
	err := call(peer, path, m, &answer, rpcTimeout)
	mutex.Lock()
	observe(answer.Term)
	return answer, err == nil && term == m.Term
}

func replicate(peer string, ownTerm, next int) {
	mutex.Lock()
	defer mutex.Unlock()
	for term == ownTerm {
		batch := slices.Clone(entries[next:min(len(entries), next+500)])
		m := message{Term: term, From: self, Index: next - 1, LogTerm: entries[next-1].Term, Commit: commit, Entries: batch}
		answer, current := exchange(peer, "/raft/append", m)
		if current {
			next = answer.Index
			if answer.OK && next-1 > commit && entries[next-1].Term == term { // two of three nodes have it
				commit = next - 1
				changed.Broadcast()
			}
		}
		for due := time.Now().Add(heartbeat); (!current || next == len(entries)) && time.Now().Before(due); {
			changed.Wait()
		}
	}
}

func requestVote(peer string, m message) {
	mutex.Lock()
	defer mutex.Unlock()
	if answer, current := exchange(peer, "/raft/vote", m); current && answer.OK && leader == "" {
		leader = self
		log.Printf("became leader in term %d", term)
		for _, follower := range peers {
			go replicate(follower, term, len(entries))
		}
		persist(len(entries), entry{Term: term})
	}
}

func keepTime() {
	for range time.Tick(heartbeat / 4) {
		mutex.Lock()
		if leader == self {
			postponeElection()
		} else if time.Now().After(electionTime) {
			term, vote, leader = term+1, self, ""
			persist(len(entries))
			postponeElection()
			log.Printf("candidate in term %d", term)
			last := len(entries) - 1
			for _, peer := range peers {
				go requestVote(peer, message{Term: term, From: self, Index: last, LogTerm: entries[last].Term})
			}
		}
		changed.Broadcast()
		mutex.Unlock()
	}
}

// execute commits an entry, and returns the user's earlier posts.
func execute(request *http.Request, e entry) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	if leader != self {
		return nil, statusError(http.StatusServiceUnavailable)
	}
	index := len(entries)
	e.Term = term
	persist(index, e)
	for deadline := time.Now().Add(5 * time.Second); commit < index; changed.Wait() {
		if time.Now().After(deadline) || request.Context().Err() != nil {
			return nil, statusError(http.StatusGatewayTimeout)
		}
	}
	posts := []int{}
	for _, earlier := range entries[:index] {
		if earlier.User == e.User && earlier.Post != nil {
			posts = append(posts, *earlier.Post)
		}
	}
	return posts, nil
}

func onClient(request *http.Request, body struct{ Post *int }) (any, error) {
	e := entry{User: request.PathValue("user"), Post: body.Post}
	mutex.Lock()
	known := leader
	mutex.Unlock()
	if known == "" || known == self {
		return execute(request, e)
	}
	var posts []int
	err := call(known, "/raft/execute", e, &posts, time.Second)
	return posts, err
}

func main() {
	for _, r := range load[record](journalPath) {
		term, vote, entries = r.Term, r.Vote, append(entries[:r.Index], r.Entries...)
	}
	replace(journalPath, encode(record{term, 1, vote, entries[1:]}))
	journal = openForAppend(journalPath)
	log.Printf("recovered term %d and %d entries", term, len(entries)-1)
	postponeElection()
	go keepTime()
	route("POST /raft/vote", onVote)
	route("POST /raft/append", onAppend)
	route("POST /raft/execute", execute)
	route("/users/{user}/posts", onClient)
	serve()
}
