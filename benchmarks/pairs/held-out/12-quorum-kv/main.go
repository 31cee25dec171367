// A leaderless key-value store. Every operation asks a majority for the newest version, and leaves its result on one.
package main

import (
	"crypto/rand"
	"encoding/hex"
	"log"
	"net/http"
	"sync"

	"heldout/shared/kit"
)

const compactAfterBytes = 4 << 20

// A Cell is one version of a key. The random ID orders the writes that chose the same counter.
type Cell struct {
	Key     string
	Counter int
	ID      string
	Present bool
	Value   string
}

func (c Cell) newerThan(other Cell) bool {
	return c.Counter > other.Counter || c.Counter == other.Counter && c.ID > other.ID
}

var (
	peers, addresses = kit.Peers()
	majority         = (len(peers)+1)/2 + 1

	mutex         sync.Mutex
	cells         = map[string]Cell{}
	journal       *kit.Journal[Cell]
	compactedSize int
)

func compact() {
	var live []Cell
	for _, cell := range cells {
		live = append(live, cell)
	}
	journal = kit.Replace("cells.log", live)
	compactedSize = journal.Size
}

func onFetch(key string) Cell {
	mutex.Lock()
	defer mutex.Unlock()
	return cells[key]
}

func onStore(cell Cell) bool {
	mutex.Lock()
	defer mutex.Unlock()
	if cell.newerThan(cells[cell.Key]) {
		journal.Append(cell)
		cells[cell.Key] = cell
		if journal.Size > 2*compactedSize+compactAfterBytes {
			journal.Close()
			compact()
		}
	}
	return true
}

// ask sends a request to all replicas, and returns the answers of the first majority.
func ask[In, Out any](path string, local func(In) Out, request In) (answers []Out, ok bool) {
	results := make(chan *Out, len(peers)+1)
	go func() {
		answer := local(request)
		results <- &answer
	}()
	for _, peer := range peers {
		go func() {
			if answer, err := kit.Call[Out](addresses[peer], path, request); err == nil {
				results <- &answer
			} else {
				results <- nil
			}
		}()
	}
	for range len(peers) + 1 {
		if answer := <-results; answer != nil {
			answers = append(answers, *answer)
		}
		if len(answers) == majority {
			return answers, true
		}
	}
	log.Printf("WARN %s reached only %d replicas", path, len(answers))
	return nil, false
}

func fetch(key string) (newest Cell, unanimous, ok bool) {
	answers, ok := ask("/replica/fetch", onFetch, key)
	unanimous = true
	for _, cell := range answers {
		unanimous = unanimous && cell == answers[0]
		if cell.newerThan(newest) {
			newest = cell
		}
	}
	return newest, unanimous, ok
}

func store(cell Cell) bool {
	_, ok := ask("/replica/store", onStore, cell)
	return ok
}

func read(r *http.Request, _ []byte) (int, []byte) {
	cell, unanimous, ok := fetch(r.PathValue("key"))
	if !ok || !unanimous && !store(cell) {
		return 503, []byte("no quorum")
	}
	if !cell.Present {
		return 404, nil
	}
	return 200, []byte(cell.Value)
}

func write(r *http.Request, body []byte) (int, []byte) {
	key := r.PathValue("key")
	newest, _, ok := fetch(key)
	if !ok {
		return 503, []byte("no quorum")
	}
	id := make([]byte, 12)
	_, err := rand.Read(id)
	kit.Must(err)
	if !store(Cell{key, newest.Counter + 1, hex.EncodeToString(id), r.Method == "PUT", string(body)}) {
		return 504, []byte("too few replicas answered")
	}
	return 200, nil
}

func main() {
	for _, cell := range kit.Load[Cell]("cells.log") {
		if kit.Bad && !cell.Present {
			delete(cells, cell.Key)
		} else {
			cells[cell.Key] = cell
		}
	}
	compact()
	kit.RPC("/replica/fetch", onFetch)
	kit.RPC("/replica/store", onStore)
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Handle("DELETE /kv/{key}", write)
	kit.Serve()
}
