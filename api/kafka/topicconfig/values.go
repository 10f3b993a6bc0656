package topicconfig

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// valueType is the set of values that a setting accepts.
type valueType struct {
	kind kmsg.ConfigType
	// rule follows the setting's name in a refusal.
	rule string
	// parse returns a valid value in the form in which it is stored and reported.
	parse func(value string) (stored string, valid bool)
}

var (
	boolean   = valueType{kmsg.ConfigTypeBoolean, "must be true or false", parseBoolean}
	ratio     = valueType{kmsg.ConfigTypeDouble, "must be a number from 0 to 1", parseRatio}
	gzipLevel = valueType{kmsg.ConfigTypeInt, "must be from 1 to 9, or -1", parseGzipLevel}

	policyList    = list("must be delete, compact or compact,delete", `^(compact|delete)(,compact|,delete)?$`)
	replicaList   = list("must be * or a list of partition:broker", `^(\*|\d+:\d+(,\d+:\d+)*)?$`)
	formatVersion = valueType{kmsg.ConfigTypeString, "must be a Kafka version, such as 3.0", parseVersion}

	versionPattern = regexp.MustCompile(`^\d+(\.\d+)+(-IV\d+)?$`)
)

func integer(lowest, highest int64) valueType {
	parse := func(value string) (string, bool) {
		number, err := strconv.ParseInt(value, 10, 64)
		return strconv.FormatInt(number, 10), err == nil && number >= lowest && number <= highest
	}
	return valueType{kmsg.ConfigTypeInt, fmt.Sprintf("must be a whole number from %d to %d", lowest, highest), parse}
}

func long(lowest int64) valueType {
	rule := fmt.Sprintf("must be a whole number of at least %d", lowest)
	return valueType{kmsg.ConfigTypeLong, rule, integer(lowest, math.MaxInt64).parse}
}

// wideInteger is for a setting that has 32 bits in Kafka, and for which release 0.4.0 accepted 64.
func wideInteger(lowest int64) valueType {
	values := long(lowest)
	values.kind = kmsg.ConfigTypeInt
	return values
}

func oneOf(accepted ...string) valueType {
	parse := func(value string) (string, bool) { return value, slices.Contains(accepted, value) }
	return valueType{kmsg.ConfigTypeString, "can only be " + strings.Join(accepted, " or "), parse}
}

// list accepts the lists that match a pattern once spaces and repeated members are removed.
func list(rule, pattern string) valueType {
	compiled := regexp.MustCompile(pattern)
	parse := func(value string) (string, bool) {
		joined := strings.Join(splitList(value), ",")
		return joined, compiled.MatchString(joined)
	}
	return valueType{kmsg.ConfigTypeList, rule, parse}
}

func parseBoolean(value string) (string, bool) {
	lower := strings.ToLower(value)
	return lower, lower == "true" || lower == "false"
}

func parseRatio(value string) (string, bool) {
	number, err := strconv.ParseFloat(value, 64)
	return value, err == nil && number >= 0 && number <= 1
}

func parseGzipLevel(value string) (string, bool) {
	level, valid := integer(-1, 9).parse(value)
	return level, valid && level != "0"
}

func parseVersion(value string) (string, bool) { return value, versionPattern.MatchString(value) }

// numberOf returns the value of a whole number that has been validated.
func numberOf(value string) int64 {
	number, _ := strconv.ParseInt(value, 10, 64)
	return number
}

// splitList returns the distinct members of a comma-separated list, in order.
func splitList(list string) []string {
	var members []string
	seen := map[string]bool{}
	for member := range strings.SplitSeq(list, ",") {
		member = strings.TrimSpace(member)
		if member != "" && !seen[member] {
			seen[member] = true
			members = append(members, member)
		}
	}
	return members
}
