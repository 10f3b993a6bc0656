package pushitem_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/feature/pushitem"
)

func checkAttributes(attributes segment.Attributes) error {
	return checkStored(segment.Metadata(nil).WithAttributes(attributes), "1")
}

func attribute(name, dataType, value string) segment.Attribute {
	return segment.Attribute{Name: name, Type: dataType, Value: []byte(value)}
}

func attributesOf(list ...segment.Attribute) segment.Attributes {
	return segment.Attributes{Message: list}
}

func TestAttributeLimitsHoldAtTheirBoundaries(t *testing.T) {
	t.Parallel()
	for extra := range 2 {
		long := func(size int) string { return strings.Repeat("x", size+extra) }
		var many segment.Attributes
		for i := range 10 + extra {
			many.Message = append(many.Message, attribute(strconv.Itoa(i), "Number", "1"))
		}
		large := attribute("large", "Binary", long(1<<20-1))

		for want, attributes := range map[string]segment.Attributes{
			"at most 10 entries":       many,
			"name must be at most 256": attributesOf(attribute(long(256), "String", "v")),
			"type must be at most 256": attributesOf(attribute("n", "String."+long(256-len("String.")), "v")),
			"bytes of values":          attributesOf(attribute("n", "String", "v"), large),
			"traceHeader":              {TraceHeader: long(pushitem.MaxTraceHeader)},
			"deadLetterSource":         {DeadLetterSource: long(pushitem.MaxName)},
		} {
			if extra == 0 {
				require.NoError(t, checkAttributes(attributes), want)
			} else {
				require.ErrorContains(t, checkAttributes(attributes), want)
			}
		}
	}
}

func TestAttributesMustFitAnSQSResponse(t *testing.T) {
	t.Parallel()
	valid := attribute("n", "String.é", "\t\r\n\x7f\ufffd😀")
	require.NoError(t, checkAttributes(attributesOf(valid, attribute("N", "Binary.gif", "\x00\xff"))))

	for refused, want := range map[[3]string]string{
		{"", "String", "v"}:         "must not be empty",
		{"a", "Binary", ""}:         "must not be empty",
		{"n", "Number", "1"}:        "send each name once",
		{"a", "Strings", "v"}:       "type must be String",
		{"a\x1b", "String", "v"}:    "name must be",
		{"a", "String.\x00", "v"}:   "type must be at most",
		{"a", "String", "\xff"}:     "use the type Binary",
		{"a", "String", "\uffff"}:   "use the type Binary",
		{"a", "Number.int", "\x01"}: "use the type Binary",
	} {
		err := checkAttributes(attributesOf(valid, attribute(refused[0], refused[1], refused[2])))
		require.ErrorContains(t, err, "wire.attributes.message[1]: ", "%q", refused)
		require.ErrorContains(t, err, want, "%q", refused)
	}

	require.ErrorContains(t, checkAttributes(segment.Attributes{TraceHeader: "\x00"}), "traceHeader")
	require.ErrorContains(t, checkAttributes(segment.Attributes{DeadLetterSource: "\ufffe"}), "deadLetterSource")
}
