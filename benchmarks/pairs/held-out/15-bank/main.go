// A bank on PostgreSQL. Its database layer hides broken connections, such as those that went stale in the pool.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strings"
	"time"

	"heldout/shared/kit"
)

const (
	attempts   = 3
	retryPause = 100 * time.Millisecond
)

// A Session is the database connection of one request.
type Session struct {
	connection    *kit.Postgres
	inTransaction bool
}

func (s *Session) attempt(statement string, connect func() (*kit.Postgres, error)) (result string, err error) {
	if s.connection == nil {
		if s.connection, err = connect(); err != nil {
			return "", err
		}
	}
	if result, err = s.connection.Query(statement); err != nil {
		s.connection.Close()
		s.connection = nil
	}
	return result, err
}

func (s *Session) mayReconnect(err error) bool {
	var rejection kit.ServerError
	if errors.As(err, &rejection) {
		return false
	}
	return kit.Bad || !s.inTransaction
}

func (s *Session) Query(statement string) (string, error) {
	result, err := s.attempt(statement, kit.Borrow)
	for made := 1; err != nil && made < attempts && s.mayReconnect(err); made++ {
		log.Printf("WARN reconnecting to the database: %v", err)
		time.Sleep(retryPause)
		result, err = s.attempt(statement, kit.Connect)
	}
	return result, err
}

// Transaction commits unless the work fails. A failed statement has closed its connection, which rolls back.
func (s *Session) Transaction(work func() error) error {
	if _, err := s.Query("BEGIN"); err != nil {
		return err
	}
	s.inTransaction = true
	defer func() { s.inTransaction = false }()
	if err := work(); err != nil {
		return err
	}
	_, err := s.Query("COMMIT")
	return err
}

func (s *Session) Close() {
	if s.connection != nil {
		s.connection.Release()
	}
}

func transfer(_ *http.Request, body []byte) (int, []byte) {
	var request struct{ From, To, Amount int }
	if json.Unmarshal(body, &request) != nil {
		return 400, nil
	}
	var session Session
	defer session.Close()
	covered := false
	err := session.Transaction(func() error {
		_, err := session.Query(fmt.Sprintf(
			"SELECT id FROM accounts WHERE id IN (%d, %d) ORDER BY id FOR UPDATE", request.From, request.To))
		if err != nil {
			return err
		}
		debited, err := session.Query(fmt.Sprintf(
			"UPDATE accounts SET balance = balance - %d WHERE id = %d AND balance >= %[1]d RETURNING id",
			request.Amount, request.From))
		if covered = debited != ""; !covered {
			return err
		}
		_, err = session.Query(fmt.Sprintf(
			"UPDATE accounts SET balance = balance + %d WHERE id = %d", request.Amount, request.To))
		return err
	})
	if err != nil {
		log.Printf("ERROR transfer: %v", err)
		return 500, nil
	}
	if !covered {
		return 409, []byte("the balance is too low")
	}
	return 200, nil
}

func balances(_ *http.Request, body []byte) (int, []byte) {
	var accounts []int
	if json.Unmarshal(body, &accounts) != nil {
		return 400, nil
	}
	var session Session
	defer session.Close()
	ids := strings.Trim(string(kit.JSON(accounts)), "[]")
	result, err := session.Query("SELECT json_object_agg(id, balance) FROM accounts WHERE id IN (" + ids + ")")
	if err != nil {
		log.Printf("ERROR balances: %v", err)
		return 503, nil
	}
	return 200, []byte(result)
}

func main() {
	kit.Handle("POST /transfers", transfer)
	kit.Handle("POST /balances", balances)
	kit.Serve()
}
