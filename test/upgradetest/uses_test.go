package upgradetest

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func (s *site) awaitBody(path, text string) {
	testkit.Eventually(s, path+" has "+text, func() bool {
		return strings.Contains(s.request("GET", path, "").Body, text)
	})
}

// reject dead-letters the first message of a pop.
func (s *site) reject(pop, group string) {
	var popped struct{ Messages []map[string]any }
	body := s.call("GET", pop+"&wait=true", "")
	require.NoError(s, json.Unmarshal([]byte(body), &popped))

	m := popped.Messages[0]
	s.call("POST", "ack", `{"consumerGroup":%q,"transactionId":%q,"partitionId":%q,"leaseId":%q,"status":"dlq"}`,
		group, m["transactionId"], m["partitionId"], m["leaseId"])
	require.True(s, s.holds("exists (select from waggle.dead_letter)"))
}

// leaseJob leases the first job of the app shop, and returns the fields that name it in the routes of steps.
func (s *site) leaseJob() string {
	var popped struct{ Messages []map[string]any }
	require.NoError(s, json.Unmarshal([]byte(s.call("GET", taskPop+"&wait=true", "")), &popped))

	m := popped.Messages[0]
	return fmt.Sprintf(`"leaseId":%q,"partitionId":%q,"offset":0,"idempotencyKey":"k"`, m["leaseId"], m["partitionId"])
}
