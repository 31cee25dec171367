// Files of checksummed records, and JSON over HTTP. A disk error ends the process.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log"
	"net/http"
	"os"
	"time"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func checksum(text []byte) []byte {
	return fmt.Appendf(nil, "%08x", crc32.ChecksumIEEE(text))
}

// encode returns one line for each record.
func encode[T any](records ...T) (data []byte) {
	for _, record := range records {
		text, err := json.Marshal(record)
		must(err)
		data = fmt.Appendf(data, "%s %s\n", checksum(text), text)
	}
	return data
}

// load returns the records of a file, up to the first that is not intact.
func load[T any](path string) (records []T) {
	data, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	for line := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(line, []byte("\n"))
		sum, text, _ := bytes.Cut(text, []byte(" "))
		var record T
		if !complete || !bytes.Equal(sum, checksum(text)) || json.Unmarshal(text, &record) != nil {
			log.Printf("%s: incomplete record after %d records", path, len(records))
			break
		}
		records = append(records, record)
	}
	return records
}

func openForAppend(path string) *os.File {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(err)
	return file
}

func writeSynced(file *os.File, data []byte) {
	_, err := file.Write(data)
	must(err)
	must(file.Sync())
}

func syncDirectory() {
	directory, err := os.Open(".")
	must(err)
	must(directory.Sync())
	must(directory.Close())
}

// replace gives a file in the working directory new contents, atomically and durably.
func replace(path string, data []byte) {
	file, err := os.Create(path + ".tmp")
	must(err)
	writeSynced(file, data)
	must(file.Close())
	must(os.Rename(file.Name(), path))
	syncDirectory()
}

type statusError int

func (status statusError) Error() string { return http.StatusText(int(status)) }

// route answers the requests that match a pattern with the handler's result.
func route[T any](pattern string, handler func(request *http.Request, body T) (any, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, request *http.Request) {
		var body T
		data, err := io.ReadAll(request.Body)
		if err != nil || len(data) > 0 && json.Unmarshal(data, &body) != nil {
			http.Error(w, "malformed request", http.StatusBadRequest)
			return
		}
		result, err := handler(request, body)
		if status, ok := errors.AsType[statusError](err); ok {
			http.Error(w, err.Error(), int(status))
		} else if err != nil {
			log.Printf("%s %s failed: %v", request.Method, request.URL, err)
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else {
			data, err = json.Marshal(result)
			must(err)
			w.Header().Set("Content-Length", fmt.Sprint(len(data)))
			w.Write(data)
		}
	})
}

// call posts one request to another node, and decodes its result.
func call(host, path string, body, result any, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	data, err := json.Marshal(body)
	must(err)
	request, err := http.NewRequestWithContext(ctx, "POST", "http://"+host+":8080"+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if data, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answered %s", host, response.Status)
	}
	return json.Unmarshal(data, result)
}

func serve() {
	address := os.Getenv("ADDRESS") + ":8080"
	log.Printf("listening on %s", address)
	log.Fatal(http.ListenAndServe(address, nil))
}
