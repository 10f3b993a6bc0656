package recordfile_test

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"waggle/cli/internal/recordfile"
)

// readAll returns the records, with "!" and its number for a refused one.
func readAll(input string, o recordfile.Options) (records []string, err error) {
	o.MaxRecord = 1000
	r, err := recordfile.Open(strings.NewReader(input), o)
	for err == nil {
		var record recordfile.Record
		if record, err = r.Next(); record.Refused != nil {
			records = append(records, fmt.Sprint("!", record.Number))
		} else if len(record.Text) > 0 {
			records = append(records, string(record.Text))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return records, err
}

func TestFormatsAreDetected(t *testing.T) {
	t.Parallel()
	const table, rows = "n,name\n1,Zoë\n2,b\n", `{"n":"1","name":"Zoë"} {"n":"2","name":"b"}`
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = io.WriteString(w, table)
	require.NoError(t, w.Close())
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(table, ",", "\t"))
	require.NoError(t, err)
	for _, c := range []struct{ name, input, want string }{
		{"a.jsonl", "\ufeff{\"n\": 1}\r\n\n\ufeff2", `{"n": 1} 2`},
		{"a.jsonl", "[1,2]\n", "[1,2]"},
		{"", "[1,2]\n", "[1,2]"},
		{"", "[1,2]", "[1,2]"},
		{"a.json", "[1,2]\n", "1 2"},
		{"a.json", "[1,2]\n[3]\n", "[1,2] [3]"},
		{"a.jsonl", "{}{}\n{}\n", "!1 {}"},
		{"a.tsv", "a\tb\n1\t5\"\n", `{"a":"1","b":"5\""}`},
		{"a.json", "[]", ""},
		{"", "[\n{\"n\": 1e400}\n]\n", `{"n":1e400}`},
		{"", "[\n{\"n\":1},\n{\"n\":2}\n]\n", `{"n":1} {"n":2}`},
		{"a.jsonl", "{\n  \"a\": [\n    1\n  ]\n}\n{\n}\n", `{"a":[1]} {}`},
		{"a.json", `{"n":1}{"n":2}`, `{"n":1} {"n":2}`},
		{"a.log", "{\"n\":\n{\"n\":2}\n{\"n\":3}\n", `!1 {"n":2} {"n":3}`},
		{"a.log", "bad, line\n{\"n\":2,\"m\":3}\n", `!1 {"n":2,"m":3}`},
		{"", "1\n[\n  2\n]\n3\n", "1 !2 !3 !4 3"},
		{"", strings.Repeat("1", 3<<20) + "\n2", "!1 2"},
		{"", table, rows},
		{"a.CSV.gz", zipped.String(), rows},
		{"", string(encoder.EncodeAll([]byte(table), nil)), rows},
		{"a.txt", wide, rows},
		{"a.txt", wide[2:], rows},
		{"a.csv", "sep=;\r\nn;name\r\n1;Zo\xeb\r\n;\r\n2;b", rows},
		{"a.csv", "Orders,,\n,,\nn,name,\n1,Zoë,\n2,b,\n", rows},
		{"a.csv", "n, name\r1, \"Zoë\"\r2, b\r", rows},
		{"a.csv", "n;m\n1,5;2,5\n", `{"n":"1,5","m":"2,5"}`},
		{"a.csv", "n\n007\n", `{"n":"007"}`},
		{"a.csv", table + "3\n4,d,e\n", rows + " !4 !5"},
	} {
		got, err := readAll(c.input, recordfile.Options{Name: c.name})
		require.NoError(t, err, "%.80q", c.input)
		require.Equal(t, c.want, strings.Join(got, " "), "%.80q", c.input)
	}
}

func TestUnreadableInputNamesTheCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, input, want string }{
		{"a.xlsx", "PK\x03\x04", "save the sheet as CSV"},
		{"a.json", "[\n1\n]\n[\n2\n]", "--format values"},
		{"a.json", "// comment\n[1,2]", "is not JSON"},
		{"a.json", "[1,2", "is not JSON"},
		{"a.json", `["` + strings.Repeat("x", 1<<20), "--max-line"},
		{"a.csv", "a,b\n1,\"" + strings.Repeat("x", 1<<20), "--max-line"},
		{"a.tsv", "a\tb\n1\t\"Best\" pizza\n2\tx\n", "quote"},
		{"a.tsv", "a\tb\n0\t5\"\n1\t\"Best\" pizza\n2\tx\n", "quote"},
		{"a.csv", "ann,1\nbob,2\n", "add a header row"},
		{"a.csv", "a,a\n1,2\n", "twice"},
		{"a.csv", "1,a\n2,b\n", "add a header row"},
		{"a.csv", "a,b;c\n1,2;3\n", "sep="},
		{"a.csv", "a\n\xcf\xf0\xe8\xe2\xe5\xf2\n", "--encoding"},
	} {
		_, err := readAll(c.input, recordfile.Options{Name: c.name})
		require.ErrorContains(t, err, c.want)
	}
}

func TestOptionsOverrideDetection(t *testing.T) {
	t.Parallel()
	got, err := readAll("[\"\xe4\xe0\",2]", recordfile.Options{Format: recordfile.JSON, Encoding: "windows-1251"})
	require.NoError(t, err)
	require.Equal(t, []string{`"да"`, "2"}, got)
}

func TestARecordDoesNotWaitForTheNext(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{"1\n": "1", "[1]\n": "[1]", "{}\n": "{}", "{\n \"a\": 1\n}\n": `{"a":1}`} {
		idle, _ := io.Pipe()
		r, err := recordfile.Open(io.MultiReader(strings.NewReader(input), idle), recordfile.Options{MaxRecord: 100})
		require.NoError(t, err)
		record, err := r.Next()
		require.NoError(t, err)
		require.Equal(t, want, string(record.Text))
	}
}

func TestRandomTablesRoundTrip(t *testing.T) {
	t.Parallel()
	random, alphabet := rand.New(rand.NewPCG(3, 4)), []rune("ab1 ,;\t\n\"é")
	for i := range 100 {
		var file strings.Builder
		w := csv.NewWriter(&file)
		w.Comma = rune(",;\t"[i%3])
		rows, want := [][]string{{"a", "b"}}, []string(nil)
		for range 1 + random.IntN(8) {
			cell := make([]rune, random.IntN(6))
			for k := range cell {
				cell[k] = alphabet[random.IntN(len(alphabet))]
			}
			text, err := json.Marshal(map[string]string{"a": "x", "b": string(cell)})
			require.NoError(t, err)
			rows, want = append(rows, []string{"x", string(cell)}), append(want, string(text))
		}
		require.NoError(t, w.WriteAll(rows))
		got, err := readAll(file.String(), recordfile.Options{Name: "a.csv"})
		require.NoError(t, err)
		require.Equal(t, want, got, "%q", file.String())
	}
}

func FuzzRecordsAreJSON(f *testing.F) {
	f.Add("a,b\n1,\"2\"\n", "a.csv")
	f.Add("[\n{\"a\":1}]", "a.json")
	f.Add("\xff\xfe1\x00", "")
	f.Fuzz(func(t *testing.T, input, name string) {
		records, _ := readAll(input, recordfile.Options{Name: name})
		for _, record := range records {
			require.True(t, record[0] == '!' || json.Valid([]byte(record)), record)
		}
	})
}
