// Package kit has what the Go servers share: files of checksummed records, and a few helpers for HTTP.
package kit

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Bad turns on the bug of the pair.
var Bad = os.Getenv("TWIN") == "bad"

var Name = os.Getenv("NAME")

func init() { log.SetFlags(log.Ltime | log.Lmicroseconds) }

// Must ends the process: after a failed write, only a restart knows what is on the disk.
func Must(err error) {
	if err != nil {
		log.Fatalf("FATAL %v", err)
	}
}

func frame(records [][]byte) (out []byte) {
	for _, r := range records {
		out = binary.LittleEndian.AppendUint32(out, uint32(len(r)))
		out = binary.LittleEndian.AppendUint32(out, crc32.ChecksumIEEE(r))
		out = append(out, r...)
	}
	return out
}

// Load returns the records of a file, up to the first damaged one.
func Load(path string) (records [][]byte) {
	b, err := os.ReadFile(path)
	if !os.IsNotExist(err) {
		Must(err)
	}
	for len(b) >= 8 {
		n := int(binary.LittleEndian.Uint32(b))
		if n == 0 || n > len(b)-8 || crc32.ChecksumIEEE(b[8:8+n]) != binary.LittleEndian.Uint32(b[4:]) {
			break
		}
		records, b = append(records, b[8:8+n]), b[8+n:]
	}
	return records
}

type Journal struct{ *os.File }

// Replace gives a file new contents atomically and durably, and leaves it open for appending.
func Replace(path string, records [][]byte) Journal {
	f, err := os.Create(path + ".tmp")
	Must(err)
	j := Journal{f}
	j.Append(records...)
	Must(os.Rename(path+".tmp", path))
	SyncDirectory(filepath.Dir(path))
	return j
}

func SyncDirectory(path string) {
	directory, err := os.Open(path)
	Must(err)
	Must(directory.Sync())
	directory.Close()
}

func (j Journal) Append(records ...[]byte) {
	_, err := j.Write(frame(records))
	Must(err)
	Must(j.Sync())
}

func JSON(v any) []byte {
	b, err := json.Marshal(v)
	Must(err)
	return b
}

func Parse[T any](record []byte) (value T) {
	Must(json.Unmarshal(record, &value))
	return value
}

// Found is the response to a read. No client writes the empty string, so it stands for an absent key.
func Found(value string) (int, []byte) {
	if value == "" {
		return 404, nil
	}
	return 200, []byte(value)
}

// Names returns the names in a variable such as NODES, whose entries are NAME or NAME=ADDRESS.
func Names(variable string) (names []string) {
	for _, entry := range strings.Split(os.Getenv(variable), ",") {
		name, _, _ := strings.Cut(entry, "=")
		names = append(names, name)
	}
	return names
}

// All servers listen on the same port.
func url(node, path string) string { return "http://" + node + ":" + os.Getenv("PORT") + path }

var transport = &http.Transport{MaxIdleConnsPerHost: 16}

func send(method, url string, body []byte, timeout time.Duration) (int, []byte, error) {
	request, _ := http.NewRequest(method, url, bytes.NewReader(body))
	response, err := (&http.Client{Transport: transport, Timeout: timeout}).Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	return response.StatusCode, b, err
}

func Call(node, path string, in, out any, timeout time.Duration) error {
	status, b, err := send("POST", url(node, path), JSON(in), timeout)
	if err != nil {
		return err
	}
	if status != 200 {
		return fmt.Errorf("status %d", status)
	}
	return json.Unmarshal(b, out)
}

// Handle registers a function from a complete request to a status and a body.
func Handle(pattern string, f func(r *http.Request, body []byte) (int, []byte)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(400)
			return
		}
		status, out := f(r, body)
		w.Header().Set("Content-Length", fmt.Sprint(len(out)))
		w.WriteHeader(status)
		w.Write(out)
	})
}

func RPC[In, Out any](path string, f func(In) Out) {
	Handle("POST "+path, func(_ *http.Request, body []byte) (int, []byte) {
		var in In
		if json.Unmarshal(body, &in) != nil {
			return 400, nil
		}
		return 200, JSON(f(in))
	})
}

// Forward passes a request on. 503 means that it had no effect, and 504 that nobody knows.
func Forward(r *http.Request, body []byte, node string) (int, []byte) {
	hops := r.URL.Query().Get("hops")
	if node == "" || len(hops) >= 2 {
		return 503, []byte("no route")
	}
	status, out, err := send(r.Method, url(node, r.URL.Path+"?hops=x"+hops), body, 1500*time.Millisecond)
	if err != nil {
		log.Printf("WARN forwarding to %s failed: %v", node, err)
		return 504, []byte("upstream failed")
	}
	return status, out
}

func Serve() {
	log.Printf("INFO listening on port %s", os.Getenv("PORT"))
	Must(http.ListenAndServe(os.Getenv("ADDRESS")+":"+os.Getenv("PORT"), nil))
}
