package taskjson

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

type region struct{ Zone int }

// needsValue panics if it is encoded while empty.
type needsValue struct{ text *string }

func (n needsValue) MarshalText() ([]byte, error) { return []byte(*n.text), nil }

type withFreePlan struct{ Plan string }

func (w *withFreePlan) UnmarshalJSON(data []byte) error {
	type plain withFreePlan
	w.Plan = "free"
	return json.Unmarshal(data, (*plain)(w))
}

func TestTheDefaultIsWhatAHandlerGetsForAnOmittedField(t *testing.T) {
	t.Parallel()
	type args struct {
		*region
		Name    string `json:"name,omitempty"`
		Count   int    `json:",omitzero,string"`
		ID      uuid.UUID
		Pointer *int
		List    []int
		Broken  needsValue
	}

	for name, want := range map[string]string{
		"name": `""`, "Count": `"0"`, "ID": `"` + uuid.Nil.String() + `"`, "Pointer": "null", "List": "[]", "Zone": "0",
		"Broken": "", "Name": "",
	} {
		require.Equal(t, want, string(DefaultOf(reflect.TypeFor[*args](), name)), name)
	}
	require.Equal(t, `"free"`, string(DefaultOf(reflect.TypeFor[withFreePlan](), "Plan")))
	require.Nil(t, DefaultOf(reflect.TypeFor[map[string]int](), "name"))
}
