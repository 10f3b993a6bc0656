package doctor

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestAnOldServer(t *testing.T) {
	t.Parallel()
	old := pretendOld(t, pgtest.New(t).URL)
	report := examine(t, Config{DatabaseURL: old, DirectURL: old})
	f := requireFinding(t, report, "database-unfit")
	require.Contains(t, f.Text, "it is PostgreSQL 13.")
	require.Equal(t, "Upgrade the server.", f.Remedy)
	require.Len(t, report.Findings, 1, "one finding says it all")
}

func TestADatabaseWhoseClockIsWrong(t *testing.T) {
	t.Parallel()
	year := time.Now().Year()
	earlier := strings.NewReplacer(fmt.Sprint(year, "-"), fmt.Sprint(year-1, "-"))
	report := examine(t, Config{DirectURL: pretend(t, pgtest.New(t).URL, earlier)})
	require.Regexp(t, `^the clock of the database is 87\d\dh\S+ behind this machine's$`, requireFinding(t, report, "clock-skew").Text)
}

// pretendOld returns a URL under which the server says that it is PostgreSQL 13, whatever it is.
func pretendOld(t *testing.T, address string) string {
	t.Helper()
	var number, text string // as 150018 and 15.18
	require.NoError(t, connect(t, address).QueryRow(t.Context(),
		"select current_setting('server_version_num'), substring(current_setting('server_version') from '^[0-9]+[^ ]*')").Scan(&number, &text))
	return pretend(t, address, strings.NewReplacer(number, "13"+number[2:], text, "13"+text[2:]))
}

// pretend returns a URL under which other words come from the server. An answer says how long it is, so their length has to stay.
func pretend(t *testing.T, address string, words *strings.Replacer) string {
	t.Helper()
	target, err := url.Parse(address)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	server := target.Host
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { translate(client, server, words) })
		}
	})
	target.Host = listener.Addr().String()
	return target.String()
}

// translate passes on what the client says, and what the server answers message by message: type, length, body.
func translate(client net.Conn, address string, words *strings.Replacer) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		_ = client.Close()
		return
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	end := func() { _, _ = client.Close(), server.Close() }
	defer end()
	asking.Go(func() {
		defer end()
		_, _ = io.Copy(server, client)
	})
	for {
		message := make([]byte, 5)
		if _, err := io.ReadFull(server, message); err != nil {
			return
		}
		body := make([]byte, binary.BigEndian.Uint32(message[1:])-4)
		if _, err := io.ReadFull(server, body); err != nil {
			return
		}
		if _, err := client.Write(append(message, words.Replace(string(body))...)); err != nil {
			return
		}
	}
}
