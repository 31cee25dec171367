// A store for web sessions. Changes go to a log, which is merged into a small table of recent changes.
// From time to time, that table is merged into the base table.
package main

import (
	"encoding/json"
	"log"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
)

const (
	logPath, recentPath, basePath = "sessions.log", "recent.table", "base.table"

	changesPerFlush      = 32
	flushesPerCompaction = 4
)

type change struct {
	Key     string
	Value   json.RawMessage `json:",omitempty"`
	Deleted bool            `json:",omitempty"`
}

var (
	mutex            sync.Mutex
	sessions         = map[string]json.RawMessage{}
	logFile          *os.File
	changes, flushes int
)

func apply(c change) {
	if c.Deleted {
		delete(sessions, c.Key)
	} else {
		sessions[c.Key] = c.Value
	}
}

// merge moves the changes of the file source into the table target.
func merge(source, target string) {
	latest := map[string]change{}
	for _, c := range slices.Concat(load[change](target), load[change](source)) {
		latest[c.Key] = c
	}
	var table []change
	for _, key := range slices.Sorted(maps.Keys(latest)) {
		if c := latest[key]; !c.Deleted {
			table = append(table, c)
		}
	}
	replace(target, encode(table...))
	replace(source, nil)
}

func flush() {
	merge(logPath, recentPath)
	logFile = openForAppend(logPath)
	if flushes++; flushes%flushesPerCompaction == 0 {
		merge(recentPath, basePath)
		log.Printf("compacted, %d sessions", len(sessions))
	}
}

func commit(c change) {
	mutex.Lock()
	defer mutex.Unlock()
	writeSynced(logFile, encode(c))
	apply(c)
	if changes++; changes%changesPerFlush == 0 {
		must(logFile.Close())
		flush()
	}
}

func get(request *http.Request, _ any) (any, error) {
	mutex.Lock()
	defer mutex.Unlock()
	if value, ok := sessions[request.PathValue("key")]; ok {
		return value, nil
	}
	return nil, statusError(http.StatusNotFound)
}

func put(request *http.Request, body struct{ Value json.RawMessage }) (any, error) {
	commit(change{Key: request.PathValue("key"), Value: body.Value})
	return "stored", nil
}

func remove(request *http.Request, _ any) (any, error) {
	commit(change{Key: request.PathValue("key"), Deleted: true})
	return "deleted", nil
}

func main() {
	for _, path := range []string{basePath, recentPath, logPath} {
		for _, c := range load[change](path) {
			apply(c)
		}
	}
	flush()
	log.Printf("recovered %d sessions", len(sessions))
	route("GET /sessions/{key}", get)
	route("PUT /sessions/{key}", put)
	route("DELETE /sessions/{key}", remove)
	serve()
}
