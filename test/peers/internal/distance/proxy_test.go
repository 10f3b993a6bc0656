package distance

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

func encode(t testing.TB, messages ...pgproto3.FrontendMessage) (data []byte) {
	t.Helper()
	for _, message := range messages {
		var err error
		if data, err = message.Encode(data); err != nil {
			t.Fatal(err)
		}
	}
	return data
}

// session has three statements, and bodies that look like more.
func session(t testing.TB) []byte {
	return encode(t,
		&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber},
		&pgproto3.Query{String: "EQEQEQ"},
		&pgproto3.Bind{Parameters: [][]byte{bytes.Repeat(encode(t, &pgproto3.Execute{}), 20)}},
		&pgproto3.Execute{}, &pgproto3.Execute{}, &pgproto3.Sync{})
}

func countInPieces(data []byte, seed uint64) (statements int64) {
	random := rand.New(rand.NewPCG(seed, 0))
	var s scanner
	for len(data) > 0 {
		size := min(1+random.IntN(12), len(data))
		statements += s.countStatements(data[:size])
		data = data[size:]
	}
	return statements
}

func TestTheProxyCountsStatementsWhereverReadsEnd(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		if got := countInPieces(session(t), seed); got != 3 {
			t.Fatalf("seed %d: %d statements", seed, got)
		}
	}
}

func FuzzScannerIgnoresReadBoundaries(f *testing.F) {
	f.Add(session(f), uint64(1))
	f.Fuzz(func(t *testing.T, data []byte, seed uint64) {
		var whole scanner
		if want, got := whole.countStatements(data), countInPieces(data, seed); got != want {
			t.Errorf("%d statements in pieces, and %d at once", got, want)
		}
	})
}

func startEcho(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestTheProxyDelaysAndCountsRoundTrips(t *testing.T) {
	t.Parallel()
	const delay = 5 * time.Millisecond
	proxy, err := Start(startEcho(t), delay)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	conn, err := net.Dial("tcp", proxy.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

	pipeline := encode(t, &pgproto3.Execute{}, &pgproto3.Execute{}, &pgproto3.Sync{})
	for _, request := range [][]byte{session(t), pipeline, pipeline} {
		sent := time.Now()
		if _, err := conn.Write(request); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, len(request))); err != nil {
			t.Fatal(err)
		}
		if time.Since(sent) < 2*delay {
			t.Errorf("a round trip took %v", time.Since(sent))
		}
	}

	if got := proxy.Counts(); got != (Counts{Trips: 2, Statements: 7}) {
		t.Errorf("counted %+v", got)
	}
}
