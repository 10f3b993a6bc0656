package difftest

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	// skipped fields are free text or belong to the encoding. session.fetchWith adds the records of RecordBatches.
	skipped = []string{"Version", "UnknownTags", "ErrorMessage", "RecordBatches"}
	// chosen fields have values that each broker chooses for itself.
	chosen = []string{
		"ClusterID", "ControllerID", "NodeID", "Port", "Leader", "Replicas", "ISR", "TopicID", "LeaderEpoch",
		"ProducerID", "MemberID", "LeaderID", "StartTimestamp", "LastTimestamp",
	}
	// keys name the elements of an array, whose order has no meaning.
	keys = []string{"Topic", "Partition", "Name", "Group", "TransactionalID", "ProtocolMetadata"}
)

// answer is a response in comparable form.
type answer struct {
	// step says what the scenario was doing.
	step string
	// fields has each value by its path, such as Fetch.Topics[a].Partitions[0].HighWatermark.
	fields map[string]string
}

func newAnswer(step string, response kmsg.Response) answer {
	a := answer{step: step, fields: map[string]string{}}
	a.add(kmsg.NameForKey(response.Key()), reflect.ValueOf(response), false)
	return a
}

func (a answer) add(path string, value reflect.Value, isChosen bool) {
	value = reflect.Indirect(value)
	switch {
	case !value.IsValid():
		a.fields[path] = "null"
	case value.Kind() == reflect.Struct:
		a.addStruct(path, value)
	case value.Type() == reflect.TypeFor[[]byte]():
		a.fields[path] = fmt.Sprintf("%q", value)
	case value.Kind() == reflect.Slice:
		for i := range value.Len() {
			a.add(path+"["+keyOf(value.Index(i), i)+"]", value.Index(i), isChosen)
		}
	case isChosen && isSet(value):
		a.fields[path] = "set"
	default:
		a.fields[path] = cmp.Or(fmt.Sprint(value), `""`)
	}
}

// addStruct leaves out the fields beside an error code, which clients do not read.
func (a answer) addStruct(path string, value reflect.Value) {
	a.fields[path] = "ok"
	if code := value.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		a.fields[path] = kerr.TypedErrorForCode(int16(code.Int())).Message
		return
	}

	for i := range value.NumField() {
		name := value.Type().Field(i).Name
		if !slices.Contains(skipped, name) {
			a.add(path+"."+name, value.Field(i), slices.Contains(chosen, name))
		}
	}
}

func isSet(value reflect.Value) bool {
	if value.CanInt() {
		return value.Int() >= 0
	}
	return !value.IsZero()
}

func keyOf(element reflect.Value, index int) string {
	if element.Kind() == reflect.Struct {
		for _, name := range keys {
			if key := reflect.Indirect(element.FieldByName(name)); key.IsValid() {
				return fmt.Sprint(key)
			}
		}
	}
	return fmt.Sprint(index)
}

// has reports whether any part of the response has one of the errors.
func (a answer) has(kinds ...*kerr.Error) bool {
	values := slices.Collect(maps.Values(a.fields))
	return slices.ContainsFunc(kinds, func(kind *kerr.Error) bool { return slices.Contains(values, kind.Message) })
}

// differences returns "step: path: Kafka's value / waggle's value" for each field that differs, unless its parent does.
func differences(kafka, waggle answer) []string {
	all := maps.Clone(kafka.fields)
	maps.Copy(all, waggle.fields)

	var found []string
	var parent string
	for _, path := range slices.Sorted(maps.Keys(all)) {
		want := cmp.Or(kafka.fields[path], "absent")
		got := cmp.Or(waggle.fields[path], "absent")
		if want != got && !strings.HasPrefix(path, parent+".") {
			found = append(found, fmt.Sprintf("%s: %s: %s / %s", kafka.step, path, want, got))
			parent = path
		}
	}
	return found
}
