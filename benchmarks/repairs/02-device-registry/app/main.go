// The registry keeps the latest state of each device in a segmented log.
package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

type segment struct {
	id, records int
	size        int64
	last        []byte
	file        *os.File
}

var (
	mutex   sync.Mutex
	devices map[string]string
	active  segment
	limit   = 10000
)

func segmentName(id int) string { return fmt.Sprintf("segment-%d.log", id) }

func segmentID(name string) int {
	id, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(name, "segment-"), ".log"))
	return id
}

func checksum(body []byte) []byte { return fmt.Appendf(nil, "%08x ", crc32.ChecksumIEEE(body)) }

func replay(name string) (segment, error) {
	s := segment{id: segmentID(name)}
	data, err := os.ReadFile(name)
	for _, line := range bytes.SplitAfter(data, []byte("\n")) {
		if len(line) < 10 || !bytes.Equal(line[:9], checksum(line[9:])) {
			break
		}
		device, state, _ := strings.Cut(string(line[9:len(line)-1]), " ")
		devices[device] = state
		s.records, s.size, s.last = s.records+1, s.size+int64(len(line)), line
	}
	return s, err
}

func activate(s segment) (err error) {
	dir, err := os.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	if s.file, err = os.OpenFile(segmentName(s.id), os.O_RDWR|os.O_CREATE, 0o644); err != nil {
		return err
	}
	_, err = s.file.WriteAt(s.last, s.size-int64(len(s.last)))
	for _, step := range []func() error{func() error { return s.file.Truncate(s.size) }, s.file.Sync, dir.Sync} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		s.file.Close()
		return err
	}
	active.file.Close()
	active = s
	return nil
}

func load() error {
	devices = map[string]string{}
	names, _ := filepath.Glob("segment-*.log")
	newest := segment{id: 1}
	for _, name := range names {
		s, err := replay(name)
		if err != nil {
			return err
		}
		if s.id >= newest.id {
			newest = s
		}
	}
	log.Printf("loaded %d devices from %d segments", len(devices), len(names))
	return activate(newest)
}

func store(device, state string) error {
	mutex.Lock()
	defer mutex.Unlock()
	if active.records >= limit {
		if err := activate(segment{id: active.id + 1}); err != nil {
			return err
		}
	}
	body := []byte(device + " " + state + "\n")
	line := append(checksum(body), body...)
	if _, err := active.file.WriteAt(line, active.size); err != nil {
		return err
	}
	if err := active.file.Sync(); err != nil {
		return err
	}
	active.records++
	active.size += int64(len(line))
	devices[device] = state
	return nil
}

func handle(w http.ResponseWriter, r *http.Request) {
	device := strings.TrimPrefix(r.URL.Path, "/devices/")
	if r.Method == http.MethodPut {
		state, err := io.ReadAll(r.Body)
		if err != nil || bytes.ContainsRune(state, '\n') {
			http.Error(w, "bad state", 400)
		} else if err := store(device, string(state)); err != nil {
			log.Printf("cannot store device %s: %v", device, err)
			http.Error(w, err.Error(), 503)
		}
		return
	}
	mutex.Lock()
	state, found := devices[device]
	mutex.Unlock()
	if !found {
		http.NotFound(w, r)
		return
	}
	io.WriteString(w, state)
}

func main() {
	if n, err := strconv.Atoi(os.Getenv("SEGMENT_RECORDS")); err == nil {
		limit = n
	}
	for err := load(); err != nil; err = load() {
		log.Printf("cannot load: %v", err)
		time.Sleep(500 * time.Millisecond)
	}
	http.HandleFunc("/devices/", handle)
	log.Fatal(http.ListenAndServe(":8080", nil))
}
