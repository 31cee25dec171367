// Keeps one setting for each device. Concurrent changes share a write to the journal.
package main

import (
	"bytes"
	"encoding/json"
	"log"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
)

const journalPath = "settings.journal"

type setting struct {
	Device string
	Value  json.RawMessage
}

var (
	mutex               sync.Mutex
	progress            = sync.NewCond(&mutex)
	settings            = map[string]setting{}
	pending             []setting
	accepted, committed int
)

func keepCommitting(journal *os.File) {
	mutex.Lock()
	for {
		for committed == accepted {
			progress.Wait()
		}
		batch := pending
		pending = nil
		mutex.Unlock()
		writeSynced(journal, encode(batch...))
		mutex.Lock()
		committed = accepted
		progress.Broadcast()
	}
}

// transact runs an operation, and waits until all that it has seen or changed is committed.
func transact(operation func() (any, error)) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	result, err := operation()
	for needed := accepted; committed < needed; {
		progress.Wait()
	}
	return result, err
}

func store(s setting) (any, error) {
	settings[s.Device] = s
	pending = append(pending, s)
	accepted++
	progress.Broadcast()
	return "stored", nil
}

func get(request *http.Request, _ any) (any, error) {
	return transact(func() (any, error) {
		if s, ok := settings[request.PathValue("device")]; ok {
			return s.Value, nil
		}
		return nil, statusError(http.StatusNotFound)
	})
}

func put(request *http.Request, body struct{ Value json.RawMessage }) (any, error) {
	return transact(func() (any, error) {
		return store(setting{request.PathValue("device"), body.Value})
	})
}

func swap(request *http.Request, body struct{ From, To json.RawMessage }) (any, error) {
	device := request.PathValue("device")
	return transact(func() (any, error) {
		current := json.RawMessage("null")
		if s, ok := settings[device]; ok {
			current = s.Value
		}
		if !bytes.Equal(current, body.From) {
			return nil, statusError(http.StatusConflict)
		}
		return store(setting{device, body.To})
	})
}

func main() {
	for _, s := range load[setting](journalPath) {
		settings[s.Device] = s
	}
	replace(journalPath, encode(slices.Collect(maps.Values(settings))...))
	log.Printf("recovered the settings of %d devices", len(settings))
	go keepCommitting(openForAppend(journalPath))
	route("GET /settings/{device}", get)
	route("PUT /settings/{device}", put)
	route("POST /settings/{device}/swap", swap)
	serve()
}
