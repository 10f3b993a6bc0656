package options

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
	"waggle/internal/testkit/docgen"
)

// textValues describes the values of the options that hold text.
var textValues = map[string]string{
	DefaultPartitionOption: fmt.Sprintf("a name of up to %d bytes", MaxName),
	"retentionSinkHold":    docgen.Code(sinkHold.String()),
	"storage":              docgen.Code(objectref.StorageDatabase, objectref.StorageTiered, objectref.StorageDirect),
	"whenFull":             docgen.Code(queuesize.Reject, queuesize.DropOldest),
}

func TestReferenceOfQueueOptions(t *testing.T) {
	t.Parallel()
	defaults := Default.Echo()
	defaults["deadLetterRetentionSeconds"] = Default.DeadLetterRetentionSeconds // Echo omits 0

	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(optionRules)) {
		value, err := json.Marshal(defaults[name])
		require.NoError(t, err)

		values := acceptedValues(name, defaults[name])
		require.NotEmpty(t, values, "add %s to textValues", name)
		rows = append(rows, []string{docgen.Code(name), docgen.Code(string(value)), values})
	}

	const page = "../../../docs/reference/options.md"
	for _, row := range docgen.Table(t, page, "queue", rows) {
		require.NotEmpty(t, row[len(row)-1], "write the meaning of %s into %s", row[0], page)
	}
}

func acceptedValues(name string, defaultValue any) string {
	if _, isBoolean := defaultValue.(bool); isBoolean {
		return "boolean"
	}

	valid, isNumber := integer(defaultValue)
	if !isNumber {
		return textValues[name]
	}
	return docgen.Range(valid, func(n int64) bool {
		stored, ok := optionRules[name](n)
		return ok && stored == n
	})
}
