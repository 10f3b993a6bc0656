package protocol

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func newRandom(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 36)) }

// randomText returns text that is not empty and that SQS allows.
func randomText(random *rand.Rand) string {
	pieces := []string{
		"a", " ", "&", "=", "+", "%", ";", ".", "<", "]]>", "&amp;", `"`, "'", `\`, "\r", "\r\n", "\n", "\t", "é",
		"\u0085", "\u2028", "\ufffd", "😀", "\U0010ffff",
	}
	var text strings.Builder
	for range 1 + random.IntN(8) {
		text.WriteString(pieces[random.IntN(len(pieces))])
	}
	return text.String()
}

// randomInput fills the fields by reflection, so the tests notice a field that the decoders lack.
func randomInput(random *rand.Rand, action string) any {
	input := NewInput(action)
	fill(random, reflect.ValueOf(input).Elem())
	return input
}

func fill(random *rand.Rand, value reflect.Value) {
	switch value.Kind() {
	case reflect.String:
		value.SetString(randomText(random))
	case reflect.Uint8:
		value.SetUint(random.Uint64N(256))
	case reflect.Pointer:
		if random.IntN(3) > 0 {
			value.Set(reflect.ValueOf(new(random.Int64N(100) - 10)))
		}
	case reflect.Struct:
		for i := range value.NumField() {
			fill(random, value.Field(i))
		}
	case reflect.Slice:
		length := 1 + random.IntN(3)
		value.Set(reflect.MakeSlice(value.Type(), length, length))
		for i := range length {
			fill(random, value.Index(i))
		}
	case reflect.Map:
		for range random.IntN(3) {
			if value.IsNil() {
				value.Set(reflect.MakeMap(value.Type()))
			}
			element := reflect.New(value.Type().Elem()).Elem()
			fill(random, element)
			value.SetMapIndex(reflect.ValueOf(randomText(random)), element)
		}
	default:
		panic(value.Kind())
	}
}

// queryOf encodes an input as the service model prescribes, with its parameters in random order.
func queryOf(random *rand.Rand, action string, input any) string {
	pairs := []string{"Action=" + action}
	var add func(name string, value reflect.Value)
	add = func(name string, value reflect.Value) {
		switch typed := value.Interface().(type) {
		case string:
			pairs = append(pairs, name+"="+url.QueryEscape(typed))
		case []byte:
			pairs = append(pairs, name+"="+url.QueryEscape(base64.StdEncoding.EncodeToString(typed)))
		case *int64:
			if typed != nil {
				pairs = append(pairs, fmt.Sprintf("%s=%d", name, *typed))
			}
		default:
			for child, element := range queryChildren(action, value) {
				add(strings.Trim(name+"."+child, "."), element)
			}
		}
	}
	add("", reflect.ValueOf(input).Elem())

	random.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
	return strings.Join(pairs, "&")
}

// queryChildren returns the parts of a structure, list or map by their relative names.
func queryChildren(action string, value reflect.Value) map[string]reflect.Value {
	children := map[string]reflect.Value{}
	switch value.Kind() {
	case reflect.Slice:
		for i := range value.Len() {
			children[fmt.Sprint(i+1)] = value.Index(i)
		}
	case reflect.Map:
		for i, key := range value.MapKeys() {
			children[fmt.Sprint(i+1, ".Name")] = key
			children[fmt.Sprint(i+1, ".Value")] = value.MapIndex(key)
		}
	default:
		flattened := map[string]string{
			"Entries": action + "RequestEntry", "Attributes": "Attribute", "AttributeNames": "AttributeName",
			"MessageAttributes": "MessageAttribute", "MessageAttributeNames": "MessageAttributeName",
			"MessageSystemAttributes": "MessageSystemAttribute", "Tags": "Tag", "TagKeys": "TagKey",
			"StringListValues": "StringListValue", "BinaryListValues": "BinaryListValue",
		}
		for _, field := range reflect.VisibleFields(value.Type()) {
			if !field.Anonymous {
				tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				children[cmp.Or(flattened[field.Name], tag, field.Name)] = value.FieldByIndex(field.Index)
			}
		}
	}
	return children
}

func TestBothEncodingsDecodeToTheSameInput(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		random := newRandom(seed)
		for _, action := range Actions() {
			want := randomInput(random, action)
			body, err := json.Marshal(want)
			require.NoError(t, err)

			input, refusal := fromJSON(action, string(body))
			require.Nil(t, refusal, "seed %d", seed)
			require.Equal(t, want, input, "seed %d", seed)

			input, refusal = fromQuery(queryOf(random, action, want))
			require.Nil(t, refusal, "seed %d", seed)
			require.Equal(t, want, input, "seed %d", seed)
		}
	}
}

// checkOutcome requires either an input, or a short refusal that both encodings can carry.
func checkOutcome(t *testing.T, request Request, refusal *Error) {
	if refusal == nil {
		require.IsType(t, NewInput(request.Action), request.Input)
		return
	}
	require.Nil(t, request.Input)
	require.True(t, request.Action == "" || NewInput(request.Action) != nil)
	require.True(t, refusal.Code.SenderFault())
	require.Less(t, len(refusal.Message), 2500)

	var buffer bytes.Buffer
	Query.WriteError(&buffer, refusal, "id")
	require.NoError(t, xml.Unmarshal(buffer.Bytes(), new(struct{})))
	buffer.Reset()
	JSON.WriteError(&buffer, refusal, "id")
	require.True(t, json.Valid(buffer.Bytes()))
}

func TestActionsThatAreNotServed(t *testing.T) {
	t.Parallel()
	for action, code := range map[string]Code{
		"AddPermission": UnsupportedOperation, "RemovePermission": UnsupportedOperation,
		"StartMessageMoveTask": UnsupportedOperation, "CancelMessageMoveTask": UnsupportedOperation,
		"ListMessageMoveTasks": UnsupportedOperation, "Publish": InvalidAction, "": MissingAction,
	} {
		_, refusal := fromJSON(action, "{}")
		require.Equal(t, code, refusal.Code)
		_, refusal = fromQuery("Action=" + action)
		require.Equal(t, code, refusal.Code)
	}

	_, refusal := decodeJSON("ListQueues", "/", nil)
	require.Equal(t, InvalidAction, refusal.Code)
}

// repeated joins n copies of format, in which # is the number of the copy.
func repeated(n int, format, separator string) string {
	copies := make([]string, n)
	for i := range copies {
		copies[i] = strings.ReplaceAll(format, "#", fmt.Sprint(i+1))
	}
	return strings.Join(copies, separator)
}

func TestListsAndMapsAreBounded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		action, member, json, query string
		code                        Code
	}{
		{"SendMessageBatch", `"Entries":[%s]`, `{}`, "SendMessageBatchRequestEntry.#.Id=", errTooManyEntries.Code},
		{"DeleteMessageBatch", `"Entries":[%s]`, `{}`, "Entries.member.#.Id=", errTooManyEntries.Code},
		{"ChangeMessageVisibilityBatch", `"Entries":[%s]`, `null`, "Entries.#.Id=", errTooManyEntries.Code},
		{"SendMessage", `"MessageAttributes":{%s}`, `"#":{}`, "MessageAttribute.#.Name=#", InvalidParameterValue},
		{"UntagQueue", `"TagKeys":[%s]`, `"#"`, "TagKey.#=#", InvalidParameterValue},
	} {
		for _, n := range []int{11, maxElements, maxElements + 1, 2 * maxValues} {
			jsonInput, jsonRefusal := fromJSON(c.action, "{"+fmt.Sprintf(c.member, repeated(n, c.json, ","))+"}")
			queryInput, queryRefusal := fromQuery("Action=" + c.action + "&" + repeated(n, c.query, "&"))
			if n > maxElements {
				require.NotNil(t, jsonRefusal)
				require.NotNil(t, queryRefusal)
				require.Equal(t, c.code, jsonRefusal.Code)
				require.Equal(t, c.code, queryRefusal.Code)
				continue
			}

			require.Nil(t, jsonRefusal)
			require.Equal(t, jsonInput, queryInput)
		}
	}

	// Two spellings of one list or map share its limit.
	_, refusal := fromQuery("Action=UntagQueue&" + repeated(60, "TagKey.#=#&TagKeys.#=#", "&"))
	require.NotNil(t, refusal)
	_, refusal = fromQuery("Action=TagQueue&" + repeated(60, "Tag.#.Key=a#&Tags.#.Key=b#", "&"))
	require.NotNil(t, refusal)
}

func TestTheValuesOfARequestAreBounded(t *testing.T) {
	t.Parallel()
	entry := `{"MessageAttributes":{` + repeated(maxElements, `"#":{}`, ",") + `}}`
	_, refusal := fromJSON("SendMessageBatch", `{"Entries":[`+strings.Repeat(entry+",", 60)+`{}]}`)
	require.Same(t, errTooManyValues, refusal)

	_, refusal = fromQuery("Action=ListQueues" + strings.Repeat("&a=1", maxValues))
	require.Same(t, errTooManyValues, refusal)

	// Few parameters with long names make many nodes.
	deep := "Action=ListQueues"
	for i := range 20 {
		deep += "&" + repeated(maxElements, fmt.Sprint(i, ".#.a.a.a.a.a.a.a.a=1"), "&")
	}
	_, refusal = fromQuery(deep)
	require.Same(t, errTooManyValues, refusal)

	_, refusal = fromQuery("Action=ListQueues&" + repeated(maxElements, "unknown#=1", "&"))
	require.NotNil(t, refusal)
}
