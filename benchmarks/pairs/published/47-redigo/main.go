// Counters in Redis, behind a bounded pool of Redigo. A request also updates statistics, and has one deadline.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/gomodule/redigo/redis"
)

const (
	timeout  = time.Second
	deadline = 500 * time.Millisecond
)

var pool = &redis.Pool{
	MaxIdle:   4,
	MaxActive: 4,
	Wait:      true,
	Dial: func() (redis.Conn, error) {
		return redis.Dial("tcp", "redis:6379",
			redis.DialConnectTimeout(timeout), redis.DialReadTimeout(timeout), redis.DialWriteTimeout(timeout))
	},
}

func count(ctx context.Context, command string, args ...any) (int, error) {
	connection, err := pool.GetContext(ctx)
	if err != nil {
		return 0, err
	}
	defer connection.Close()
	result, err := redis.Int(connection.Do(command, args...))
	if errors.Is(err, redis.ErrNil) {
		return 0, nil
	}
	return result, err
}

func answer(w http.ResponseWriter, r *http.Request, command string, args ...any) {
	ctx, cancel := context.WithTimeout(r.Context(), deadline)
	defer cancel()
	if _, err := count(ctx, "HINCRBY", "statistics", r.Method, 1); err != nil {
		log.Printf("the request was not counted: %v", err)
	}
	result, err := count(ctx, command, args...)
	if err != nil {
		log.Printf("%s %s failed: %v", r.Method, r.URL.Path, err)
		http.Error(w, "internal error", http.StatusInternalServerError)
		return
	}
	fmt.Fprintf(w, `{"count": %d}`, result)
}

func main() {
	http.HandleFunc("GET /counters/{key}", func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, "GET", r.PathValue("key"))
	})
	http.HandleFunc("POST /counters/{key}", func(w http.ResponseWriter, r *http.Request) {
		amount, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, "incomplete request", http.StatusBadRequest)
			return
		}
		answer(w, r, "INCRBY", r.PathValue("key"), amount)
	})
	log.Fatal(http.ListenAndServe(net.JoinHostPort(os.Getenv("ADDRESS"), os.Getenv("PORT")), nil))
}
