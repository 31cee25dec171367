// Chain replication with a fixed chain. A write enters at the head, and is committed when it reaches the tail.
// A node serves a read itself if its entry is committed, and otherwise asks the tail.
package main

import (
	"log"
	"net/http"
	"slices"
	"time"

	"pairs/kit"
)

type Progress struct {
	Stored    int64
	Committed int64
}

var (
	chain      = kit.Names("NODES")
	head, tail = chain[0], chain[len(chain)-1]
	monitor    kit.Monitor
	table      = kit.OpenTable()
	committed  int64 // the tail is known to have all writes up to this sequence number
)

func store(batch kit.Batch) {
	table.Apply(batch)
	if kit.Name == tail {
		committed = table.Sequence
	}
	monitor.Notify()
}

func changesSince(sequence int64) kit.Batch {
	batch := kit.Batch{Sequence: table.Sequence, Entries: map[string]kit.Entry{}}
	for key, entry := range table.Entries {
		if entry.Version > sequence {
			batch.Entries[key] = entry
		}
	}
	return batch
}

func propagate(successor string) {
	var stored int64 // the successor is known to have all writes up to this sequence number
	for {
		monitor.Lock()
		pending := monitor.Await(time.Minute, func() bool { return committed < table.Sequence })
		batch := changesSince(stored)
		monitor.Unlock()
		if !pending {
			continue
		}
		var progress Progress
		if err := kit.Call(successor, "/propagate", batch, &progress, 2*time.Second); err != nil {
			log.Printf("WARN propagating to %s: %v", successor, err)
			time.Sleep(250 * time.Millisecond)
			continue
		}
		monitor.Lock()
		stored, committed = progress.Stored, max(committed, progress.Committed)
		monitor.Notify()
		monitor.Unlock()
	}
}

func receive(batch kit.Batch) Progress {
	monitor.Lock()
	defer monitor.Unlock()
	if batch.Sequence > table.Sequence {
		store(batch)
	}
	monitor.Await(time.Second, func() bool { return committed >= batch.Sequence })
	return Progress{table.Sequence, committed}
}

func write(r *http.Request, body []byte) (int, []byte) {
	if kit.Name != head {
		return kit.Forward(r, body, head)
	}
	monitor.Lock()
	defer monitor.Unlock()
	sequence := table.Sequence + 1
	entry := kit.Entry{Value: string(body), Version: sequence}
	store(kit.Batch{Sequence: sequence, Entries: map[string]kit.Entry{r.PathValue("key"): entry}})
	if !monitor.Await(time.Second, func() bool { return committed >= sequence }) {
		return 504, nil
	}
	return 200, nil
}

func read(r *http.Request, _ []byte) (int, []byte) {
	monitor.Lock()
	entry := table.Entries[r.PathValue("key")]
	clean := entry.Version <= committed
	monitor.Unlock()
	if !clean {
		return kit.Forward(r, nil, tail)
	}
	return kit.Found(entry.Value)
}

func main() {
	if kit.Name == tail || kit.Bad { // The bug: a node takes everything on its disk to be committed.
		committed = table.Sequence
	}
	if kit.Name != tail {
		go propagate(chain[slices.Index(chain, kit.Name)+1])
	}
	kit.RPC("/propagate", receive)
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Serve()
}
