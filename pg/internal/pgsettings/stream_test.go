package pgsettings

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
)

func encode(t testing.TB, messages ...pgproto3.Message) (out []byte) {
	t.Helper()
	for _, message := range messages {
		var err error
		out, err = message.Encode(out)
		require.NoError(t, err)
	}
	return out
}

// choppyReader returns short reads and timeouts at random.
type choppyReader struct {
	io.Reader
	random *rand.Rand
}

func (c choppyReader) Read(into []byte) (int, error) {
	if c.random.IntN(3) == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Reader.Read(into[:min(len(into), 1+c.random.IntN(20))])
}

type writeLog [][]byte

func (w *writeLog) Write(b []byte) (int, error) {
	*w = append(*w, slices.Clone(b))
	return len(b), nil
}

// exchange sends a query, reads all of response, and sends a second query.
func exchange(t *testing.T, response []byte, seed uint64) (received []byte, sent writeLog) {
	t.Helper()
	p, err := newPreamble("a", "b")
	require.NoError(t, err)
	s := &stream{r: choppyReader{bytes.NewReader(response), rand.New(rand.NewPCG(seed, 0))}, w: &sent}
	s.use(p)
	query := encode(t, &pgproto3.Query{String: "q"})
	n, err := s.Write(query)
	require.NoError(t, err)
	require.Equal(t, len(query), n)
	for more := true; more; {
		part, err := io.ReadAll(s)
		received, more = append(received, part...), errors.Is(err, os.ErrDeadlineExceeded)
	}
	_, err = s.Write(query)
	require.NoError(t, err)
	return received, sent
}

func TestStreamHidesOnlyThePreamble(t *testing.T) {
	t.Parallel()
	result := encode(t, &pgproto3.ParseComplete{}, &pgproto3.BindComplete{}, &pgproto3.RowDescription{},
		&pgproto3.DataRow{Values: [][]byte{bytes.Repeat([]byte("Z"), 5000)}}, &pgproto3.CommandComplete{})
	notice, failure := encode(t, &pgproto3.NoticeResponse{Message: "n"}), encode(t, &pgproto3.ErrorResponse{Code: "57014"})
	idle, open := encode(t, &pgproto3.ReadyForQuery{TxStatus: 'I'}), encode(t, &pgproto3.ReadyForQuery{TxStatus: 'T'})
	for name, test := range map[string]struct {
		response, want []byte
		next           string
	}{
		"committed":       {slices.Concat(result, notice, result, result, idle), slices.Concat(notice, result, idle), "a;b;q"},
		"in transaction":  {slices.Concat(result, result, result, open), slices.Concat(result, open), "q"},
		"in pipeline":     {slices.Concat(result, result, result), result, "q"},
		"preamble failed": {slices.Concat(result, failure, idle, result), slices.Concat(failure, idle, result), "a;b;q"},
	} {
		for seed := range uint64(20) {
			received, sent := exchange(t, test.response, seed)
			require.Equal(t, test.want, received, "%s, seed %d", name, seed)
			require.Equal(t, writeLog{encode(t, &pgproto3.Query{String: "a;b;q"}), encode(t, &pgproto3.Query{String: test.next})}, sent, name)
		}
	}
}

func TestAPreparedFenceSharesTheWriteOfItsRequest(t *testing.T) {
	t.Parallel()
	p, err := preparedPreamble("f")
	require.NoError(t, err)
	fence := encode(t, &pgproto3.Bind{PreparedStatement: "f"}, &pgproto3.Execute{})
	small := encode(t, &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{})
	large := encode(t, &pgproto3.Bind{Parameters: [][]byte{make([]byte, maxCopied)}}, &pgproto3.Sync{})
	simple := func(text string) []byte { return encode(t, &pgproto3.Query{String: text}) }

	for name, test := range map[string]struct {
		request []byte
		want    writeLog
	}{
		"small":  {small, writeLog{slices.Concat(fence, small)}},
		"large":  {large, writeLog{fence, large}},
		"begin":  {simple("begin read only"), writeLog{simple("begin read only;execute f")}},
		"vacuum": {simple("vacuum"), writeLog{simple("vacuum")}},
	} {
		var sent writeLog
		s := &stream{w: &sent}
		s.use(p)
		n, err := s.Write(test.request)
		require.NoError(t, err)
		require.Equal(t, len(test.request), n, name)
		require.Equal(t, test.want, sent, name)
	}
}

func FuzzStreamIgnoresReadBoundaries(f *testing.F) {
	f.Add(encode(f, &pgproto3.CommandComplete{}, &pgproto3.ReadyForQuery{TxStatus: 'I'}), uint64(1))
	f.Add([]byte("D\xff\xff\xff\xff"), uint64(2))
	f.Fuzz(func(t *testing.T, response []byte, seed uint64) {
		want, wantSent := exchange(t, response, 0)
		got, gotSent := exchange(t, response, seed)
		require.Equal(t, want, got)
		require.Equal(t, wantSent, gotSent)
	})
}
