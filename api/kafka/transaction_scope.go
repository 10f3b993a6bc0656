package kafka

import (
	"strings"

	"waggle/api/auth"
)

// No grant names a transactional ID or a producer ID. Instead, each subject that produces through grants has IDs of
// its own, so that it can neither fence another team's producer nor take its name. Senders with a role see such a
// transactional ID under its stored name, which begins with the scope.

// subjectEscaper keeps one subject's scope from being a prefix of another's.
var subjectEscaper = strings.NewReplacer("%", "%25", "/", "%2F")

// producerScope returns the prefix of the sender's transactional IDs. It is empty unless it produces through grants.
func (c *call) producerScope() string {
	if c.may(auth.WriteOnly) || !c.mayProduceSome() {
		return ""
	}
	return "subject:" + subjectEscaper.Replace(c.subject) + "/"
}

// mayTransact refuses restricted tokens without a subject, because they would all share one scope.
func (c *call) mayTransact() bool {
	return c.may(auth.WriteOnly) || c.mayProduceSome() && c.subject != ""
}

// storedTransaction returns the stored name of one of the sender's transactional IDs. An empty ID stays empty.
func (c *call) storedTransaction(name string) string {
	if name == "" {
		return ""
	}
	return c.producerScope() + name
}
