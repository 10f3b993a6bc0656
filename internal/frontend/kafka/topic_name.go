package kafka

// maxTopicName is Kafka's limit, in bytes.
const maxTopicName = 249

// validTopic reports whether Kafka allows the name. Other queues are hidden from Kafka clients.
func validTopic(name string) bool {
	if name == "" || name == "." || name == ".." || len(name) > maxTopicName {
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
