// A log-structured store. Changes are appended to numbered segments, and a compaction merges the sealed ones.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"pairs/kit"
)

const (
	segmentBytes = 1 << 20
	compactAt    = 4 // sealed segments
)

// A Change with an empty value is a tombstone.
type Change struct{ Key, Value string }

var (
	compacting sync.Mutex

	lock        sync.Mutex // guards everything below
	data        = map[string]string{}
	sealed      []string
	active      kit.Journal
	activeID    = 1
	activeBytes int
)

func segmentName(id int) string { return fmt.Sprintf("%08d.seg", id) }

func replay(segments []string, into map[string]string) {
	for _, segment := range segments {
		for _, record := range kit.Load(segment) {
			change := kit.Parse[Change](record)
			into[change.Key] = change.Value
		}
	}
}

// openActive rewrites the active segment, which drops a torn last record.
func openActive() {
	records := kit.Load(segmentName(activeID))
	active, activeBytes = kit.Replace(segmentName(activeID), records), 0
	for _, record := range records {
		activeBytes += len(record)
	}
}

func seal() {
	active.Close()
	sealed = append(sealed, segmentName(activeID))
	activeID++
	openActive()
}

// compact replaces the newest sealed segment by the merge of all, and removes the others. The caller holds compacting.
func compact() {
	lock.Lock()
	inputs := slices.Clone(sealed)
	lock.Unlock()
	latest := map[string]string{}
	replay(inputs, latest)
	var records [][]byte
	for key, value := range latest {
		if value == "" && kit.Bad { // The bug: after a crash, an older segment may still have the deleted value.
			continue
		}
		records = append(records, kit.JSON(Change{key, value}))
	}
	older, newest := inputs[:len(inputs)-1], inputs[len(inputs)-1]
	kit.Replace(newest, records).Close()
	for _, segment := range older {
		kit.Must(os.Remove(segment))
	}
	kit.SyncDirectory(".")
	lock.Lock()
	sealed = sealed[len(older):]
	lock.Unlock()
	log.Printf("INFO merged %d segments into %s", len(inputs), newest)
}

func compactNow(*http.Request, []byte) (int, []byte) {
	compacting.Lock()
	defer compacting.Unlock()
	lock.Lock()
	seal()
	lock.Unlock()
	compact()
	return 200, nil
}

func write(r *http.Request, body []byte) (int, []byte) {
	change := Change{r.PathValue("key"), string(body)}
	record := kit.JSON(change)
	lock.Lock()
	defer lock.Unlock()
	active.Append(record)
	data[change.Key] = change.Value
	activeBytes += len(record)
	if activeBytes >= segmentBytes {
		seal()
	}
	if len(sealed) >= compactAt && compacting.TryLock() {
		go func() {
			defer compacting.Unlock()
			compact()
		}()
	}
	return 200, nil
}

func read(r *http.Request, _ []byte) (int, []byte) {
	lock.Lock()
	defer lock.Unlock()
	return kit.Found(data[r.PathValue("key")])
}

func main() {
	segments, err := filepath.Glob("*.seg")
	kit.Must(err)
	replay(segments, data)
	if last := len(segments) - 1; last >= 0 {
		sealed = segments[:last]
		_, err = fmt.Sscanf(segments[last], "%d.seg", &activeID)
		kit.Must(err)
	}
	openActive()
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Handle("DELETE /kv/{key}", func(r *http.Request, _ []byte) (int, []byte) { return write(r, nil) })
	kit.Handle("POST /admin/compact", compactNow)
	kit.Serve()
}
