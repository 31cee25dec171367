// Command points keeps the loyalty points of members. It runs as the ledger, or as a gateway in front of it.
package main

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"time"
)

const attempts = 4

var client = &http.Client{Timeout: 400 * time.Millisecond}

func send(method, path string) ([]byte, error) {
	request, err := http.NewRequest(method, "http://ledger:8080"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the ledger answered %s", response.Status)
	}
	return io.ReadAll(response.Body)
}

func forward(w http.ResponseWriter, method, path string) {
	for range attempts {
		body, err := send(method, path)
		if err == nil {
			w.Write(body)
			return
		}
		log.Print(err)
		time.Sleep(50 * time.Millisecond)
	}
	http.Error(w, "the ledger is unavailable", http.StatusBadGateway)
}

func routeGateway() {
	http.HandleFunc("POST /members/{member}/points/{points}", func(w http.ResponseWriter, r *http.Request) {
		forward(w, r.Method, r.URL.Path+"?id="+rand.Text())
	})
	http.HandleFunc("GET /members/{member}/points", func(w http.ResponseWriter, r *http.Request) {
		forward(w, r.Method, r.URL.Path)
	})
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "ledger" {
		routeLedger(openLedger())
	} else {
		routeGateway()
	}
	log.Fatal(http.ListenAndServe(net.JoinHostPort(os.Getenv("ADDRESS"), os.Getenv("PORT")), nil))
}
