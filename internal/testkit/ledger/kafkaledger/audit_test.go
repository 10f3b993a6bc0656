package kafkaledger

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// records numbers the values from offset 0. Each value is a producer and its sequence number.
func records(values string) (log []*kgo.Record) {
	for offset, value := range strings.Split(values, ",") {
		log = append(log, &kgo.Record{Offset: int64(offset), Value: []byte(value)})
	}
	return log
}

func TestTheAuditJudgesDoctoredHistories(t *testing.T) {
	t.Parallel()
	const both = "0 0,0 1"
	for name, test := range map[string]struct {
		acknowledged, stored string
		// reads holds the group's passes over the log.
		reads    []string
		failover bool
		want     string
	}{
		"correct":              {both, both, []string{both}, false, ""},
		"read twice":           {both, both, []string{both, both}, false, ""},
		"lost":                 {both, "0 0", []string{"0 0"}, true, "lost"},
		"swapped":              {"0 1,0 0", "0 1,0 0", []string{"0 1,0 0"}, true, "out of sequence"},
		"stored twice":         {"0 0,0 0", "0 0,0 0", []string{"0 0,0 0"}, true, "out of sequence"},
		"never acknowledged":   {"0 0", both, []string{both}, true, "stored but not acknowledged"},
		"replaced":             {both, both, []string{"0 0,1 0", both}, false, "read but not stored"},
		"replaced in failover": {both, both, []string{"0 0,1 0", both}, true, ""},
		"skipped in failover":  {both, both, []string{"0 0,1 0"}, true, "skipped by the group"},
	} {
		a := newAudit(test.failover)
		for _, record := range records(test.acknowledged) {
			a.acknowledge(record)
		}
		for _, read := range test.reads {
			a.consume(records(read))
		}

		violations := a.check(records(test.stored))
		require.Equal(t, test.want != "", len(violations) > 0, "%s: %q", name, violations)
		for _, violation := range violations {
			require.True(t, strings.HasPrefix(violation, test.want+":"), "%s: %s", name, violation)
		}
	}
}
