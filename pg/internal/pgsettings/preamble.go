package pgsettings

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// preamble is the statements that start a transaction, encoded for both query protocols.
type preamble struct {
	statements int32
	// extended precedes a request in the extended protocol.
	extended []byte
	// simple precedes the text of a simple query. If it is empty, those get no preamble.
	simple string
	// beforeBegin and afterBegin surround a lone BEGIN instead, which cannot choose its isolation level after a query.
	beforeBegin, afterBegin string
}

// newPreamble returns a preamble that needs nothing from the session. The first statement must take no snapshot.
func newPreamble(first string, others ...string) (*preamble, error) {
	statements := slices.Concat([]string{first}, others)
	p := &preamble{
		statements:  int32(len(statements)),
		simple:      strings.Join(statements, ";") + ";",
		beforeBegin: first + ";",
		afterBegin:  ";" + strings.Join(others, ";"),
	}
	for _, sql := range statements {
		if err := p.encode(&pgproto3.Parse{Query: sql}, &pgproto3.Bind{}, &pgproto3.Execute{}); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// preparedPreamble returns a preamble that runs one prepared statement. It leaves out simple queries other than BEGIN.
// They have no parameters, and some, such as VACUUM, must be alone in their transaction.
func preparedPreamble(name string) (*preamble, error) {
	p := &preamble{statements: 1, afterBegin: ";execute " + name}
	return p, p.encode(&pgproto3.Bind{PreparedStatement: name}, &pgproto3.Execute{})
}

func (p *preamble) encode(messages ...pgproto3.FrontendMessage) (err error) {
	for _, message := range messages {
		if p.extended, err = message.Encode(p.extended); err != nil {
			return fmt.Errorf("encode transaction preamble: %w", err)
		}
	}
	return nil
}

// prepend returns request in two parts, with the preamble in the same implicit transaction, which a BEGIN in the
// request continues. hidden is the number of results that precede the request's. head is nil if nothing is added.
func (p *preamble) prepend(request []byte) (head, rest []byte, hidden int32) {
	if len(request) <= headerSize {
		return nil, request, 0
	}
	if request[0] == msgParse || request[0] == msgBind {
		return p.extended, request, p.statements
	}
	if request[0] != msgQuery {
		return nil, request, 0
	}

	text := request[headerSize : len(request)-1]
	if isBegin(text) { // its caller reads no results
		return query(p.beforeBegin, text, p.afterBegin), nil, 0
	}
	if p.simple == "" {
		return nil, request, 0
	}
	return query(p.simple, text, ""), nil, p.statements
}

// isBegin recognizes a BEGIN as pgx writes it.
func isBegin(text []byte) bool {
	return bytes.HasPrefix(text, []byte("begin")) && !bytes.ContainsAny(text, ";-")
}

// query encodes a simple query.
func query(before string, text []byte, after string) []byte {
	length := lengthSize + len(before) + len(text) + len(after) + 1
	message := make([]byte, 0, 1+length)
	message = append(message, msgQuery)
	message = binary.BigEndian.AppendUint32(message, uint32(length))
	message = append(message, before...)
	message = append(message, text...)
	message = append(message, after...)
	return append(message, 0)
}
