// Sets that every node accepts additions to. A node syncs its additions in groups, and streams them to its peers.
package main

import (
	"log"
	"maps"
	"net/http"
	"sync"
	"time"

	"heldout/shared/kit"
)

const (
	batchBytes = 512 << 10
	retryPause = 250 * time.Millisecond
)

type Addition struct{ Origin, Set, Element string }

// A Batch continues the stream of one origin at the position From.
type Batch struct {
	Origin    string
	From      int
	Additions []Addition
}

var (
	peers, addresses = kit.Peers()
	origins          = append([]string{kit.Name}, peers...)

	mutex   sync.Mutex
	changed = sync.NewCond(&mutex)
	journal *kit.Journal[Addition]
	streams = map[string][]Addition{}
	synced  = map[string]int{}
)

func lengths() map[string]int {
	result := map[string]int{}
	for origin, stream := range streams {
		result[origin] = len(stream)
	}
	return result
}

func syncInGroups() {
	mutex.Lock()
	for {
		written := lengths()
		if maps.Equal(written, synced) {
			changed.Wait()
			continue
		}
		mutex.Unlock()
		journal.Sync()
		mutex.Lock()
		synced = written
		changed.Broadcast()
	}
}

// extend adds to a stream, and waits until that part is on the disk. The caller holds the mutex.
func extend(origin string, additions ...Addition) {
	journal.Write(additions...)
	streams[origin] = append(streams[origin], additions...)
	changed.Broadcast()
	for length := len(streams[origin]); synced[origin] < length; {
		changed.Wait()
	}
}

// onBatch skips what this node already has, and returns the position from which the origin should continue.
func onBatch(batch Batch) int {
	mutex.Lock()
	defer mutex.Unlock()
	if known := len(streams[batch.Origin]) - batch.From; known >= 0 && known < len(batch.Additions) {
		extend(batch.Origin, batch.Additions[known:]...)
	}
	return synced[batch.Origin]
}

func sendable() int {
	if kit.Bad {
		return len(streams[kit.Name])
	}
	return synced[kit.Name]
}

func stream(peer string) {
	position := 0
	for {
		mutex.Lock()
		for position >= sendable() {
			changed.Wait()
		}
		batch := Batch{Origin: kit.Name, From: position}
		for index, size := position, 0; index < sendable() && size < batchBytes; index++ {
			addition := streams[kit.Name][index]
			batch.Additions = append(batch.Additions, addition)
			size += len(addition.Element) + 64
		}
		mutex.Unlock()
		next, err := kit.Call[int](addresses[peer], "/stream", batch)
		if err != nil || next == position {
			log.Printf("WARN the stream to %s is stuck at %d: %v", peer, position, err)
			time.Sleep(retryPause)
			continue
		}
		position = next
	}
}

func add(r *http.Request, body []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	extend(kit.Name, Addition{kit.Name, r.PathValue("set"), string(body)})
	return 200, nil
}

func read(r *http.Request, _ []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	set, elements := r.PathValue("set"), []string{}
	for _, origin := range origins {
		for _, addition := range streams[origin][:synced[origin]] {
			if addition.Set == set {
				elements = append(elements, addition.Element)
			}
		}
	}
	return 200, kit.JSON(elements)
}

func main() {
	additions := kit.Load[Addition]("sets.log")
	for _, addition := range additions {
		streams[addition.Origin] = append(streams[addition.Origin], addition)
	}
	journal = kit.Replace("sets.log", additions)
	synced = lengths()
	go syncInGroups()
	for _, peer := range peers {
		go stream(peer)
	}
	kit.RPC("/stream", onBatch)
	kit.Handle("POST /sets/{set}", add)
	kit.Handle("GET /sets/{set}", read)
	kit.Serve()
}
