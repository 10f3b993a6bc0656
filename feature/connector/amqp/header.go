package amqp

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/feature/connector"
	"waggle/internal/domain/payload"
)

// messageOf converts a delivery. A null header is an absent one. So is one without a name, because the host looks up
// the empty name for a setting that is not given.
func messageOf(d amqp.Delivery) connector.Message {
	m := connector.Message{ID: d.MessageId, Body: d.Body, Header: http.Header{}, ContentType: d.ContentType}
	// Names that differ only in case become one. Sorting picks the same value in every redelivery.
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		if value := d.Headers[name]; value != nil && name != "" {
			m.Header.Set(name, headerText(value))
		}
	}
	return m
}

// tableOf returns the headers of a message that is being sent. The values of a repeated name become an array.
func tableOf(m connector.Message) amqp.Table {
	table := amqp.Table{}
	for name, values := range m.Header {
		table[name] = values[0]
	}
	if m.Exact == nil {
		return table
	}

	byName := map[string][]any{}
	for _, header := range m.Exact.Headers {
		name := string(header.Name)
		byName[name] = append(byName[name], fieldValue(header.Value))
	}
	for name, values := range byName {
		table[name] = values
		if len(values) == 1 {
			table[name] = values[0]
		}
	}
	return table
}

// fieldValue returns a void value, a string or a byte array.
func fieldValue(value []byte) any {
	switch {
	case value == nil:
		return nil
	case payload.IsText(value):
		return string(value)
	default:
		return value
	}
}

// headerText returns a field value as valid UTF-8 without NUL. A table or an array becomes JSON.
func headerText(value any) string {
	switch value := value.(type) {
	case string:
		if utf8.ValidString(value) && !strings.ContainsRune(value, 0) {
			return value
		}
		return "base64:" + base64.StdEncoding.EncodeToString([]byte(value))
	case []byte:
		return headerText(string(value))
	case time.Time:
		return value.UTC().Format(time.RFC3339)
	case amqp.Decimal:
		divisor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(value.Scale)), nil)
		return new(big.Rat).SetFrac(big.NewInt(int64(value.Value)), divisor).FloatString(int(value.Scale))
	case amqp.Table, []any:
		encoded, _ := json.Marshal(jsonValue(value)) // jsonValue returns nothing that fails
		return string(encoded)
	}
	return fmt.Sprint(value)
}

// jsonValue returns a field value in a form that JSON can hold.
func jsonValue(value any) any {
	switch value := value.(type) {
	case nil:
		return nil
	case string, []byte, time.Time:
		return headerText(value)
	case amqp.Table:
		object := make(map[string]any, len(value))
		for name, field := range value {
			object[headerText(name)] = jsonValue(field)
		}
		return object
	case []any:
		array := make([]any, len(value))
		for i, field := range value {
			array[i] = jsonValue(field)
		}
		return array
	}

	text := headerText(value)
	if !json.Valid([]byte(text)) { // NaN or an infinity
		return text
	}
	return json.RawMessage(text)
}
