package kit

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// Minimal clients for Redis and PostgreSQL. Neither sends a request twice.

type Conn struct {
	net.Conn
	*bufio.Reader
}

type Pool struct {
	address string
	greet   func(*Conn) error
	idle    chan *Conn
}

func NewPool(address string, greet func(*Conn) error) *Pool {
	return &Pool{address, greet, make(chan *Conn, 8)}
}

// With lends a connection for at most three seconds, and drops it after any error.
func (p *Pool) With(f func(*Conn) error) (err error) {
	var c *Conn
	select {
	case c = <-p.idle:
		c.SetDeadline(time.Now().Add(3 * time.Second))
	default:
		raw, dialErr := net.DialTimeout("tcp", p.address, time.Second)
		if dialErr != nil {
			return dialErr
		}
		c = &Conn{Conn: raw, Reader: bufio.NewReader(raw)}
		c.SetDeadline(time.Now().Add(3 * time.Second))
		if p.greet != nil {
			err = p.greet(c)
		}
	}
	if err == nil {
		err = f(c)
	}
	if err == nil {
		select {
		case p.idle <- c:
			return nil
		default:
		}
	}
	c.Close()
	return err
}

func (c *Conn) line() (string, error) {
	s, err := c.ReadString('\n')
	return strings.TrimSuffix(s, "\r\n"), err
}

func (c *Conn) bytes(n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(c.Reader, b)
	return b, err
}

func (c *Conn) resp() ([]string, error) {
	s, err := c.line()
	if err != nil {
		return nil, err
	}
	n, _ := strconv.Atoi(s[1:])
	switch {
	case s[0] == '-':
		return nil, errors.New(s[1:])
	case s[0] == '$' && n < 0:
		return []string{""}, nil
	case s[0] == '$':
		b, err := c.bytes(n + 2)
		return []string{string(b[:n])}, err
	case s[0] == '*':
		all := []string{}
		for ; n > 0 && err == nil; n-- {
			var one []string
			one, err = c.resp()
			all = append(all, one...)
		}
		return all, err
	}
	return []string{s[1:]}, nil
}

// Redis returns the elements of the reply. Null is the empty string.
func (p *Pool) Redis(words ...string) (result []string, err error) {
	out := fmt.Sprintf("*%d\r\n", len(words))
	for _, w := range words {
		out += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
	}
	err = p.With(func(c *Conn) (err error) {
		if _, err = io.WriteString(c.Conn, out); err == nil {
			result, err = c.resp()
		}
		return err
	})
	return result, err
}

func (c *Conn) postgres(kind, body string) (value string, err error) {
	if _, err = c.Write(append(binary.BigEndian.AppendUint32([]byte(kind), uint32(len(body)+4)), body...)); err != nil {
		return "", err
	}
	for {
		head, err := c.bytes(5)
		if err != nil {
			return "", err
		}
		b, err := c.bytes(int(binary.BigEndian.Uint32(head[1:])) - 4)
		switch {
		case err != nil:
			return "", err
		case head[0] == 'E':
			return "", errors.New(strings.ReplaceAll(string(b), "\x00", " "))
		case head[0] == 'D':
			value = string(b[6:])
		case head[0] == 'Z':
			return value, nil
		}
	}
}

func GreetPostgres(c *Conn) error {
	_, err := c.postgres("", "\x00\x03\x00\x00user\x00postgres\x00\x00")
	return err
}

// SQL returns the only column of the last row.
func (c *Conn) SQL(statement string) (string, error) { return c.postgres("Q", statement+"\x00") }
