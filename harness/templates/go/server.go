// A key-value store over HTTP: the first node has the data, and the others forward requests to it.
//
//	server ADDRESS PORT FIRST-ADDRESS LOG-FILE
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
)

type store struct {
	sync.Mutex
	values map[string]string
	log    *os.File
}

func open(name string) *store {
	saved, _ := os.ReadFile(name)
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	opened := &store{values: map[string]string{}, log: file}
	for _, line := range strings.Split(string(saved), "\n") {
		if words := strings.Fields(line); len(words) == 3 { // skip records truncated by a crash
			opened.values[words[0]] = words[1]
		}
	}
	return opened
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := strings.TrimPrefix(r.URL.Path, "/kv/")
	body, err := io.ReadAll(r.Body)
	s.Lock()
	defer s.Unlock()
	if r.Method == http.MethodGet {
		if value, found := s.values[key]; found {
			fmt.Fprint(w, value)
		} else {
			http.NotFound(w, r)
		}
		return
	}
	if err == nil {
		_, err = fmt.Fprintf(s.log, "\n%s %s .", key, body)
	}
	if err == nil {
		err = s.log.Sync() // To plant a bug, remove this line: a power loss then loses acknowledged writes.
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	s.values[key] = string(body)
}

func main() {
	address, port, first, file := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	var handler http.Handler
	if address == first {
		handler = open(file)
	} else {
		handler = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: first + ":" + port})
	}
	log.Fatal(http.ListenAndServe(address+":"+port, handler))
}
