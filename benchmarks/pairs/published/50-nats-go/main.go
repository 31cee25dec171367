// Sets in a key-value bucket of NATS. Reads come from a local copy, which a watcher keeps up to date.
package main

import (
	"encoding/json"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

var (
	mutex sync.Mutex
	sets  = map[string]map[string]bool{}
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// open waits until the server is available.
func open(stream nats.JetStreamContext) (nats.KeyValue, nats.KeyWatcher) {
	for {
		bucket, err := stream.CreateKeyValue(&nats.KeyValueConfig{Bucket: "sets"})
		if err == nil {
			var watcher nats.KeyWatcher
			if watcher, err = bucket.WatchAll(); err == nil {
				return bucket, watcher
			}
		}
		log.Print(err)
		time.Sleep(time.Second)
	}
}

// follow closes loaded when it has received the entries that the bucket had at the start.
func follow(watcher nats.KeyWatcher, loaded chan<- struct{}) {
	for entry := range watcher.Updates() {
		if entry == nil {
			close(loaded)
			continue
		}
		set, element, _ := strings.Cut(entry.Key(), ".")
		mutex.Lock()
		if sets[set] == nil {
			sets[set] = map[string]bool{}
		}
		sets[set][element] = true
		mutex.Unlock()
	}
	log.Fatal("the watcher has ended")
}

func main() {
	connection := must(nats.Connect("nats://nats:4222", nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true)))
	bucket, watcher := open(must(connection.JetStream()))
	loaded := make(chan struct{})
	go follow(watcher, loaded)
	<-loaded

	http.HandleFunc("GET /sets/{key}", func(w http.ResponseWriter, r *http.Request) {
		mutex.Lock()
		elements := slices.Sorted(maps.Keys(sets[r.PathValue("key")]))
		mutex.Unlock()
		json.NewEncoder(w).Encode(map[string]any{"elements": elements})
	})
	http.HandleFunc("POST /sets/{key}", func(w http.ResponseWriter, r *http.Request) {
		element, err := io.ReadAll(r.Body)
		if err == nil {
			_, err = bucket.Put(r.PathValue("key")+"."+string(element), nil)
		}
		if err != nil {
			log.Printf("%s %s failed: %v", r.Method, r.URL.Path, err)
			http.Error(w, "internal error", http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe(net.JoinHostPort(os.Getenv("ADDRESS"), os.Getenv("PORT")), nil))
}
