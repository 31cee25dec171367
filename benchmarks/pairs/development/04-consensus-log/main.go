// A store on a Raft log without snapshots. Reads go through the log too.
package main

import (
	"net/http"
	"time"

	"pairs/kit"
)

const commitTimeout = 3 * time.Second

var data = map[string]string{}

func apply(entry Entry) {
	if entry.Key != "" {
		data[entry.Key] = entry.Value
	}
}

func serveClient(r *http.Request, body []byte) (int, []byte) {
	monitor.Lock()
	if known := leader; known != kit.Name {
		monitor.Unlock()
		return kit.Forward(r, body, known)
	}
	defer monitor.Unlock()
	key, proposedIn := r.PathValue("key"), term
	var index int
	if r.Method == "PUT" {
		index = propose(key, string(body))
	} else {
		index = propose("", "")
	}
	if !monitor.Await(commitTimeout, func() bool { return commit >= index }) {
		return 504, nil
	}
	if entries[index].Term != proposedIn && !kit.Bad { // The bug: another leader's entry may have this index.
		return 503, nil
	}
	if r.Method == "PUT" {
		return 200, nil
	}
	return kit.Found(data[key])
}

func status(*http.Request, []byte) (int, []byte) {
	monitor.Lock()
	defer monitor.Unlock()
	if leader == "" {
		return 503, nil
	}
	return 200, kit.JSON(map[string]string{"leader": leader})
}

func main() {
	startRaft()
	kit.Handle("GET /kv/{key}", serveClient)
	kit.Handle("PUT /kv/{key}", serveClient)
	kit.Handle("GET /status", status)
	kit.Serve()
}
