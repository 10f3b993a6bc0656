package address

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Kind holds one system's rules for the addresses that come from templates.
type Kind struct {
	noun     string
	maxBytes int
	allows   func(rune) bool
	// reserved are the prefixes of the system's own addresses.
	reserved []string
	// checkDots is nil if dots can stand anywhere.
	checkDots func(address string) error
}

var (
	// KafkaTopic follows Kafka's Topic.validate. Kafka's internal topics begin with two underscores, and those of
	// its ecosystem, such as _schemas, with one.
	KafkaTopic = &Kind{
		noun: "Kafka topic", maxBytes: 249, allows: isTopicCharacter, reserved: []string{"_"},
		checkDots: checkTopicDots,
	}
	// NATSSubject stays far below the length at which a server closes the connection. The prefixes cover $JS.API,
	// $SYS, $KV and _INBOX.
	NATSSubject = &Kind{
		noun: "NATS subject", maxBytes: 255, allows: isSubjectCharacter, reserved: []string{"$", "_"},
		checkDots: checkSubjectDots,
	}
	// RoutingKey allows * and #, which are wildcards only in a binding. The default exchange would route amq.* to
	// other clients' reply queues.
	RoutingKey = &Kind{noun: "routing key", maxBytes: 255, allows: unicode.IsPrint, reserved: []string{"amq."}}
)

func (k *Kind) checkCharacters(text string) error {
	if !utf8.ValidString(text) {
		return fmt.Errorf("a %s must be UTF-8 text", k.noun)
	}

	for _, character := range text {
		if !k.allows(character) {
			return fmt.Errorf("a %s cannot contain %+q", k.noun, character)
		}
	}
	return nil
}

// checkWhole applies the rules that no single part can decide.
func (k *Kind) checkWhole(address string) error {
	if address == "" {
		return fmt.Errorf("the %s would be empty", k.noun)
	}
	if len(address) > k.maxBytes {
		return fmt.Errorf("the %s would have %d bytes, and the limit is %d", k.noun, len(address), k.maxBytes)
	}

	for _, prefix := range k.reserved {
		if strings.HasPrefix(address, prefix) {
			return fmt.Errorf("a %s from a template cannot begin with %q, which is reserved", k.noun, prefix)
		}
	}

	if k.checkDots == nil {
		return nil
	}
	return k.checkDots(address)
}

func isTopicCharacter(r rune) bool {
	return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._-", r))
}

func isSubjectCharacter(r rune) bool { return unicode.IsPrint(r) && !strings.ContainsRune(" *>", r) }

func checkTopicDots(topic string) error {
	if topic == "." || topic == ".." {
		return errors.New("a Kafka topic cannot be one or two dots")
	}
	return nil
}

func checkSubjectDots(subject string) error {
	if strings.Contains("."+subject+".", "..") {
		return errors.New("a NATS subject cannot begin or end with a dot, or have two in a row")
	}
	return nil
}
