package kit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"
)

var transport = &http.Transport{MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second}

// Send makes one request. Go repeats only a GET, or a request of which nothing was sent.
func Send(method, url string, body []byte, timeout time.Duration) (int, []byte, error) {
	request, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	response, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return response.StatusCode, answer, err
}

// Call invokes a function that another node has registered with RPC.
func Call[Out any](address, path string, in any) (out Out, err error) {
	status, answer, err := Send("POST", "http://"+address+path, JSON(in), time.Second)
	if err != nil {
		return out, err
	}
	if status != 200 {
		return out, fmt.Errorf("status %d", status)
	}
	err = json.Unmarshal(answer, &out)
	return out, err
}

// Handle registers a function from a complete request to a status and a body.
func Handle(pattern string, handler func(r *http.Request, body []byte) (int, []byte)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(400)
			return
		}
		status, answer := handler(r, body)
		w.Header().Set("Content-Length", strconv.Itoa(len(answer)))
		w.WriteHeader(status)
		w.Write(answer)
	})
}

func RPC[In, Out any](path string, handler func(In) Out) {
	Handle("POST "+path, func(_ *http.Request, body []byte) (int, []byte) {
		var in In
		if json.Unmarshal(body, &in) != nil {
			return 400, nil
		}
		return 200, JSON(handler(in))
	})
}

// Forward passes a request on, at most once. 503 means that it had no effect, and 504 that nobody knows.
func Forward(r *http.Request, body []byte, address string) (int, []byte) {
	if address == "" || r.URL.Query().Has("forwarded") {
		return 503, []byte("no route")
	}
	status, answer, err := Send(r.Method, "http://"+address+r.URL.Path+"?forwarded", body, 1500*time.Millisecond)
	if err != nil {
		log.Printf("WARN forwarding to %s failed: %v", address, err)
		return 504, []byte("upstream failed")
	}
	return status, answer
}

func Serve() {
	log.Printf("INFO listening on port %s", os.Getenv("PORT"))
	Must(http.ListenAndServe(os.Getenv("ADDRESS")+":"+os.Getenv("PORT"), nil))
}
