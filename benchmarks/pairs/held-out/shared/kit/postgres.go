package kit

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"time"
)

// A ServerError is PostgreSQL's own rejection of a statement, as opposed to a failed connection.
type ServerError string

func (e ServerError) Error() string { return string(e) }

// Postgres is one connection. It must be closed after any error.
type Postgres struct {
	socket  net.Conn
	replies *bufio.Reader
}

var idle = make(chan *Postgres, 8)

// Borrow returns an idle connection to the host db, or else a new one.
func Borrow() (*Postgres, error) {
	select {
	case connection := <-idle:
		return connection, nil
	default:
		return Connect()
	}
}

func Connect() (*Postgres, error) {
	socket, err := net.DialTimeout("tcp", "db:5432", time.Second)
	if err != nil {
		return nil, err
	}
	connection := &Postgres{socket, bufio.NewReader(socket)}
	if _, err := connection.exchange("", "\x00\x03\x00\x00user\x00postgres\x00\x00"); err != nil {
		connection.Close()
		return nil, err
	}
	return connection, nil
}

// Release returns a healthy connection without an open transaction to the pool.
func (p *Postgres) Release() {
	select {
	case idle <- p:
	default:
		p.Close()
	}
}

func (p *Postgres) Close() { p.socket.Close() }

// Query returns the only column of the last row. It is empty if it is null, or if there is no row.
func (p *Postgres) Query(statement string) (string, error) { return p.exchange("Q", statement+"\x00") }

func (p *Postgres) exchange(kind, body string) (value string, err error) {
	p.socket.SetDeadline(time.Now().Add(3 * time.Second))
	message := binary.BigEndian.AppendUint32([]byte(kind), uint32(len(body)+4))
	if _, err := p.socket.Write(append(message, body...)); err != nil {
		return "", err
	}
	for {
		head := make([]byte, 5)
		if _, err := io.ReadFull(p.replies, head); err != nil {
			return "", err
		}
		reply := make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		if _, err := io.ReadFull(p.replies, reply); err != nil {
			return "", err
		}
		switch head[0] {
		case 'E':
			return "", ServerError(strings.ReplaceAll(string(reply), "\x00", " "))
		case 'D':
			value = string(reply[6:])
		case 'Z':
			return value, nil
		}
	}
}
