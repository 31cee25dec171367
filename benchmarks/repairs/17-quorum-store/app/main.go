// A leaderless store: any node coordinates a request, and a majority of the replicas must answer.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"time"
)

// Entry is a value with its version. Writer breaks the ties between concurrent writes.
type Entry struct {
	Counter, Writer uint64
	Value           string
}

func (e Entry) newerThan(other Entry) bool {
	return e.Counter > other.Counter || e.Counter == other.Counter && e.Writer > other.Writer
}

var (
	peers  = os.Args[1:]
	client = &http.Client{Timeout: time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
)

// exchange offers an entry to this replica and to the peers. It returns what a majority holds
// afterwards, with this replica's entry first. Offering the zero entry changes nothing.
func exchange(key string, offer Entry) ([]Entry, error) {
	replies := make(chan *Entry, len(peers))
	body, _ := json.Marshal(offer)
	for _, peer := range peers {
		go func() {
			var held *Entry
			if response, err := client.Post("http://"+peer+"/replica/"+key, "application/json", bytes.NewReader(body)); err == nil {
				defer response.Body.Close()
				if response.StatusCode != http.StatusOK || json.NewDecoder(response.Body).Decode(&held) != nil {
					held = nil
				}
			}
			replies <- held
		}()
	}
	entries := []Entry{merge(key, offer)}
	for range peers {
		if held := <-replies; held != nil {
			entries = append(entries, *held)
		}
		if 2*len(entries) > len(peers)+1 {
			return entries, nil
		}
	}
	return nil, errors.New("no quorum")
}

func newest(entries []Entry) (best Entry) {
	for _, entry := range entries {
		if entry.newerThan(best) {
			best = entry
		}
	}
	return best
}

func get(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	entries, err := exchange(key, Entry{})
	best := newest(entries)
	if err == nil && best.newerThan(entries[0]) {
		_, err = exchange(key, best)
	}
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case best.Counter == 0:
		http.NotFound(w, r)
	default:
		io.WriteString(w, best.Value)
	}
}

func put(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	entries, err := exchange(key, Entry{})
	if err == nil {
		_, err = exchange(key, Entry{newest(entries).Counter + 1, rand.Uint64(), string(value)})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func replicate(w http.ResponseWriter, r *http.Request) {
	var offer Entry
	if err := json.NewDecoder(r.Body).Decode(&offer); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	json.NewEncoder(w).Encode(merge(r.PathValue("key"), offer))
}

func main() {
	syncDirectory()
	http.HandleFunc("GET /kv/{key}", get)
	http.HandleFunc("PUT /kv/{key}", put)
	http.HandleFunc("POST /replica/{key}", replicate)
	log.Fatal(http.ListenAndServe(os.Getenv("ADDRESS")+":"+os.Getenv("PORT"), nil))
}
