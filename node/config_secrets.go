package node

import (
	"regexp"
	"strings"
)

// addressFlag matches the settings that hold addresses without credentials.
var addressFlag = regexp.MustCompile(`^(allowed-(origins|hosts)|(\w+-)?listen|(kafka|mesh)-advertise|mesh-join)$`)

// newConfigError returns the error for a setting. It does not quote an address that was given with credentials.
func newConfigError(flag, value, cause string) *ConfigError {
	if addressFlag.MatchString(flag) && strings.Contains(value, "@") {
		return &ConfigError{Flag: flag, Value: "...", Cause: "must not contain a user name or password"}
	}
	return &ConfigError{Flag: flag, Value: value, Cause: cause}
}
