// The tags of photos. The primary stores them. Replicas hold them in memory, and catch up before each read.
package main

import (
	"encoding/json"
	"log"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	journalPath = "tags.journal"
	backlogSize = 64
)

type change struct{ Photo, Tag string }

type update struct {
	Position int
	Changes  []change
}

var (
	mutex    sync.Mutex
	photos   = map[string]map[string]bool{}
	position int      // the number of changes so far
	backlog  []change // the latest changes, on the primary
	journal  *os.File
)

func apply(c change) {
	if photos[c.Photo] == nil {
		photos[c.Photo] = map[string]bool{}
	}
	photos[c.Photo][c.Tag] = true
}

func list(request *http.Request, _ any) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	tags := []json.RawMessage{}
	for _, tag := range slices.Sorted(maps.Keys(photos[request.PathValue("photo")])) {
		tags = append(tags, json.RawMessage(tag))
	}
	return tags, nil
}

func publish(c change) {
	apply(c)
	position++
	backlog = append(backlog, c)
	backlog = backlog[max(0, len(backlog)-backlogSize):]
}

func add(request *http.Request, body struct{ Tag json.RawMessage }) (any, error) {
	if body.Tag == nil {
		return nil, statusError(http.StatusBadRequest)
	}
	c := change{request.PathValue("photo"), string(body.Tag)}
	mutex.Lock()
	defer mutex.Unlock()
	writeSynced(journal, encode(c))
	publish(c)
	return "added", nil
}

func snapshot() (changes []change) {
	for photo, tags := range photos {
		for tag := range tags {
			changes = append(changes, change{photo, tag})
		}
	}
	return changes
}

func changesSince(_ *http.Request, known int) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	if known == 0 {
		return update{position, snapshot()}, nil
	}
	missing := min(position-known, len(backlog))
	return update{position, slices.Clone(backlog[len(backlog)-missing:])}, nil
}

func startPrimary() {
	changes := load[change](journalPath)
	replace(journalPath, encode(changes...))
	journal = openForAppend(journalPath)
	for _, c := range changes {
		publish(c)
	}
	log.Printf("primary at position %d", position)
	route("POST /photos/{photo}/tags", add)
	route("GET /photos/{photo}/tags", list)
	route("POST /changes", changesSince)
}

func catchUp(primary string, timeout time.Duration) error {
	mutex.Lock()
	known := position
	mutex.Unlock()
	var u update
	if err := call(primary, "/changes", known, &u, timeout); err != nil {
		return err
	}
	mutex.Lock()
	defer mutex.Unlock()
	for _, c := range u.Changes {
		apply(c)
	}
	position = max(position, u.Position)
	return nil
}

func follow(primary string) {
	for connected := false; ; time.Sleep(100 * time.Millisecond) {
		err := catchUp(primary, 10*time.Second)
		if err == nil && !connected {
			log.Printf("following %s", primary)
		} else if err != nil && connected {
			log.Printf("lost the primary: %v", err)
		}
		connected = err == nil
	}
}

func startReplica(primary string) {
	go follow(primary)
	route("POST /photos/{photo}/tags", func(request *http.Request, body json.RawMessage) (any, error) {
		var result string
		err := call(primary, request.URL.EscapedPath(), body, &result, time.Second)
		return result, err
	})
	route("GET /photos/{photo}/tags", func(request *http.Request, _ any) (any, error) {
		if err := catchUp(primary, time.Second); err != nil {
			return nil, err
		}
		return list(request, nil)
	})
}

func main() {
	if len(os.Args) > 1 {
		startReplica(os.Args[1])
	} else {
		startPrimary()
	}
	serve()
}
