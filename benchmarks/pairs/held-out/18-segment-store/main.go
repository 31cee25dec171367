// A log-structured store in the style of Bitcask. Each start, and each full segment, begins a new segment.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"heldout/shared/kit"
)

const (
	segmentBytes = 8 << 20
	mergeAt      = 8
)

type Record struct{ Key, Value string }

var (
	mutex     sync.Mutex
	values    = map[string]string{}
	active    *kit.Journal[Record]
	firstSize int
)

// segments returns the names of all segments, the oldest first.
func segments() []string {
	entries, err := os.ReadDir(".")
	kit.Must(err)
	var names []string
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".data" {
			names = append(names, entry.Name())
		}
	}
	return names
}

// nextName names a segment after the time of its creation.
func nextName(older []string) string {
	stamp := time.Now().UnixMicro()
	if !kit.Bad && len(older) > 0 {
		newest, err := strconv.ParseInt(strings.TrimSuffix(older[len(older)-1], ".data"), 10, 64)
		kit.Must(err)
		stamp = max(stamp, newest+1)
	}
	return fmt.Sprintf("%020d.data", stamp)
}

// roll begins a segment with the given records. If there are many segments, it takes over all of their data.
func roll(records []Record) {
	older := segments()
	merge := len(older) >= mergeAt
	if merge {
		records = nil
		for key, value := range values {
			records = append(records, Record{key, value})
		}
	}
	active = kit.Replace(nextName(older), records)
	firstSize = active.Size
	if merge {
		for _, name := range older {
			kit.Must(os.Remove(name))
		}
		log.Printf("INFO merged %d segments", len(older))
	}
}

func read(r *http.Request, _ []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	if value, present := values[r.PathValue("key")]; present {
		return 200, []byte(value)
	}
	return 404, nil
}

func write(r *http.Request, body []byte) (int, []byte) {
	mutex.Lock()
	defer mutex.Unlock()
	record := Record{r.PathValue("key"), string(body)}
	active.Append(record)
	values[record.Key] = record.Value
	if active.Size-firstSize >= segmentBytes {
		active.Close()
		roll(nil)
	}
	return 200, nil
}

func main() {
	// Only the very last record can be visible without being durable, so the new segment repeats it.
	var last []Record
	for _, name := range segments() {
		for _, record := range kit.Load[Record](name) {
			values[record.Key] = record.Value
			last = []Record{record}
		}
	}
	roll(last)
	kit.Handle("GET /kv/{key}", read)
	kit.Handle("PUT /kv/{key}", write)
	kit.Serve()
}
