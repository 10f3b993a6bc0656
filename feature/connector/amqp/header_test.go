package amqp

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
)

// everyFieldType holds headers and their text.
var everyFieldType = map[string]struct {
	value any
	text  string
}{
	"String":   {"café", "café"},
	"Bytes":    {[]byte("hi"), "hi"},
	"Binary":   {[]byte{0xff}, "base64:/w=="},
	"Nul":      {"\x00", "base64:AA=="},
	"Bool":     {true, "true"},
	"Byte":     {byte(200), "200"},
	"Short":    {int16(-2), "-2"},
	"Long":     {int64(math.MaxInt64), "9223372036854775807"},
	"Float":    {float32(0.1), "0.1"},
	"Decimal":  {amqp.Decimal{Scale: 3, Value: -50}, "-0.050"},
	"Whole":    {amqp.Decimal{Value: 7}, "7"},
	"Time":     {time.Unix(86400, 0).In(time.FixedZone("", 3600)), "1970-01-02T00:00:00Z"},
	"Array":    {[]any{nil, "1", int32(1), 1.5, false}, `[null,"1",1,1.5,false]`},
	"Table":    {amqp.Table{"b": []byte("hi"), "a": []any{amqp.Decimal{Scale: 1, Value: 15}}}, `{"a":[1.5],"b":"hi"}`},
	"No-Items": {[]any{}, "[]"},
}

// typedHeaders returns everyFieldType, a null and a nameless header, as they are published and as they are received.
func typedHeaders() (amqp.Table, http.Header) {
	table, header := amqp.Table{"X-Idempotency-Key": nil, "": "not an ID"}, http.Header{}
	for name, field := range everyFieldType {
		table[name] = field.value
		header.Set(name, field.text)
	}
	return table, header
}

func TestHeadersOfEveryTypeBecomeText(t *testing.T) {
	t.Parallel()
	table, want := typedHeaders()
	require.Equal(t, want, messageOf(amqp.Delivery{Headers: table}).Header)
}

func TestHeadersThatDifferInCaseGiveTheSameValueEachTime(t *testing.T) {
	t.Parallel()
	d := amqp.Delivery{Headers: amqp.Table{"ID": "1", "Id": "2", "iD": "3", "id": nil}}
	for range 100 {
		require.Equal(t, "3", messageOf(d).Header.Get("id"))
	}
}

func requireStorableText(t *testing.T, data []byte, number uint64) {
	decimal := amqp.Decimal{Scale: uint8(number >> 32), Value: int32(number)}
	values := []any{data, string(data), math.Float64frombits(number), time.Unix(int64(number), 0), decimal}
	nested := amqp.Table{string(data): values}

	for _, value := range append(values, nested) {
		require.True(t, utf8.ValidString(headerText(value)), "%#v", value)
		require.NotContains(t, headerText(value), "\x00")
	}
	require.True(t, json.Valid([]byte(headerText(nested))), "%#v", nested)
}

func TestEveryHeaderValueCanBeStored(t *testing.T) {
	t.Parallel()
	source := rand.NewChaCha8([32]byte{1})
	for i := range 300 {
		data := make([]byte, i%5)
		_, err := source.Read(data)
		require.NoError(t, err)
		requireStorableText(t, data, source.Uint64())
	}
}

func FuzzHeaderText(f *testing.F) {
	f.Add([]byte("\x00\xff"), math.Float64bits(math.NaN()))
	f.Fuzz(requireStorableText)
}
