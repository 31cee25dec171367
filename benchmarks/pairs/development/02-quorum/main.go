// A store without a leader. Any node serves a request by reading from a majority, and then writing to a majority.
package main

import (
	"cmp"
	"log"
	"math/rand"
	"net/http"
	"slices"
	"sync"
	"time"

	"pairs/kit"
)

type Request struct {
	Key   string
	Entry kit.Entry // empty in a query
}

var (
	nodes = kit.Names("NODES")
	lock  sync.Mutex
	table = kit.OpenTable()
)

func compare(a, b kit.Entry) int {
	return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Writer, b.Writer))
}

// exchange stores the request's entry if it is newer than this node's, and returns the newer one.
func exchange(request Request) kit.Entry {
	lock.Lock()
	defer lock.Unlock()
	if compare(request.Entry, table.Entries[request.Key]) > 0 {
		table.Apply(kit.Batch{Entries: map[string]kit.Entry{request.Key: request.Entry}})
	}
	return table.Entries[request.Key]
}

// askMajority sends a request to all nodes. It returns the entries of the first majority that answers, or nil.
func askMajority(request Request) (entries []kit.Entry) {
	replies := make(chan *kit.Entry, len(nodes))
	for _, node := range nodes {
		go func() {
			var entry kit.Entry
			if node == kit.Name {
				entry = exchange(request)
			} else if kit.Call(node, "/exchange", request, &entry, time.Second) != nil {
				replies <- nil
				return
			}
			replies <- &entry
		}()
	}
	for range nodes {
		if entry := <-replies; entry != nil {
			entries = append(entries, *entry)
		}
		if len(entries) > len(nodes)/2 {
			return entries
		}
	}
	log.Printf("WARN no quorum for key %s", request.Key)
	return nil
}

func read(r *http.Request, _ []byte) (int, []byte) {
	key := r.PathValue("key")
	entries := askMajority(Request{Key: key})
	if entries == nil {
		return 503, nil
	}
	newest := slices.MaxFunc(entries, compare)
	// The bug: a read returns a value that only a minority has, without writing it back to a majority.
	if newest != slices.MinFunc(entries, compare) && !kit.Bad {
		if askMajority(Request{key, newest}) == nil {
			return 503, nil
		}
	}
	return kit.Found(newest.Value)
}

func write(r *http.Request, body []byte) (int, []byte) {
	key := r.PathValue("key")
	entries := askMajority(Request{Key: key})
	if entries == nil {
		return 503, nil
	}
	entry := kit.Entry{Value: string(body), Version: slices.MaxFunc(entries, compare).Version + 1, Writer: rand.Int63()}
	if askMajority(Request{key, entry}) == nil {
		return 504, nil
	}
	return 200, nil
}

func main() {
	kit.RPC("/exchange", exchange)
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Serve()
}
