// An order service with a transactional outbox in PostgreSQL. A relay delivers the outbox to the head office.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"heldout/shared/kit"
)

const (
	office       = "office:8080"
	batchSize    = 100
	pollInterval = 250 * time.Millisecond
)

type Event struct {
	ID     int `json:"id"`
	City   int `json:"city"`
	Number int `json:"number"`
}

// query runs statements on one connection, and returns the result of the last one.
func query(statements ...string) (result string, err error) {
	connection, err := kit.Borrow()
	if err != nil {
		return "", err
	}
	for _, statement := range statements {
		if result, err = connection.Query(statement); err != nil {
			connection.Close()
			return "", err
		}
	}
	connection.Release()
	return result, nil
}

func order(r *http.Request, body []byte) (int, []byte) {
	city, cityErr := strconv.Atoi(r.PathValue("city"))
	number, numberErr := strconv.Atoi(string(body))
	if cityErr != nil || numberErr != nil {
		return 400, nil
	}
	_, err := query(
		"BEGIN",
		fmt.Sprintf("INSERT INTO orders (city, number) VALUES (%d, %d)", city, number),
		fmt.Sprintf("INSERT INTO outbox (city, number) VALUES (%d, %d)", city, number),
		"COMMIT",
	)
	if err != nil {
		log.Printf("ERROR order %d: %v", number, err)
		return 500, nil
	}
	return 200, nil
}

func deliverBatch() (delivered int, err error) {
	rows, err := query(fmt.Sprintf(
		"SELECT json_agg(batch ORDER BY id) FROM (SELECT * FROM outbox ORDER BY id LIMIT %d) batch", batchSize))
	if err != nil || rows == "" {
		return 0, err
	}
	var events []Event
	if err := json.Unmarshal([]byte(rows), &events); err != nil {
		return 0, err
	}
	if _, err := kit.Call[int](office, "/events", events); err != nil {
		return 0, err
	}
	var ids []string
	for _, event := range events {
		ids = append(ids, strconv.Itoa(event.ID))
	}
	condition := "id IN (" + strings.Join(ids, ", ") + ")"
	if kit.Bad {
		condition = "id <= " + ids[len(ids)-1]
	}
	_, err = query("DELETE FROM outbox WHERE " + condition)
	return len(events), err
}

func relay() {
	for {
		delivered, err := deliverBatch()
		if err != nil {
			log.Printf("WARN delivery failed: %v", err)
		}
		if err != nil || delivered < batchSize {
			time.Sleep(pollInterval)
		}
	}
}

func main() {
	if os.Args[1] == "relay" {
		relay()
	}
	kit.Handle("POST /orders/{city}", order)
	kit.Handle("GET /orders/{city}", func(r *http.Request, body []byte) (int, []byte) {
		return kit.Forward(r, body, office)
	})
	kit.Serve()
}
