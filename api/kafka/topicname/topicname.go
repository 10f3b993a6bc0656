// Package topicname holds the rule for the names of Kafka topics.
package topicname

// Max is Kafka's limit, in bytes.
const Max = 249

// Valid reports whether Kafka allows the name. Other queues are hidden from Kafka clients.
func Valid(name string) bool {
	if name == "" || name == "." || name == ".." || len(name) > Max {
		return false
	}

	for _, c := range []byte(name) {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		digit := c >= '0' && c <= '9'
		if !letter && !digit && c != '.' && c != '_' && c != '-' {
			return false
		}
	}
	return true
}
