package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"time"
)

const (
	attempts = 3
	timeout  = 300 * time.Millisecond
)

// Redis is a client for idempotent commands whose reply is a string.
type Redis struct {
	address string
	idle    chan net.Conn
}

func NewRedis(address string) *Redis {
	return &Redis{address, make(chan net.Conn, 8)}
}

func (r *Redis) Do(words ...string) (reply string, err error) {
	for attempt := range attempts {
		time.Sleep(time.Duration(attempt) * 20 * time.Millisecond)
		if reply, err = r.try(words); err == nil {
			break
		}
		log.Printf("redis: %v", err)
	}
	return reply, err
}

func (r *Redis) try(words []string) (reply string, err error) {
	var conn net.Conn
	select {
	case conn = <-r.idle:
	default:
		if conn, err = net.DialTimeout("tcp", r.address, timeout); err != nil {
			return "", err
		}
	}
	if reply, err = roundTrip(conn, words); err != nil {
		conn.Close()
		return "", err
	}
	select {
	case r.idle <- conn:
	default:
		conn.Close()
	}
	return reply, nil
}

func roundTrip(conn net.Conn, words []string) (string, error) {
	conn.SetDeadline(time.Now().Add(timeout))
	request := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := conn.Write(request); err != nil {
		return "", err
	}
	reader := bufio.NewReader(conn)
	line, err := reader.ReadString('\n')
	if err != nil {
		return "", err
	}
	var size uint
	if _, err := fmt.Sscanf(line, "$%d", &size); err != nil {
		return "", fmt.Errorf("unexpected reply %q", line)
	}
	data := make([]byte, size+2)
	_, err = io.ReadFull(reader, data)
	return string(data[:size]), err
}
