package access

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/google/uuid"
	"go.yaml.in/yaml/v3"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	// minSecretBytes slows down guessing a secret from a captured request.
	minSecretBytes  = 16
	maxSecretBytes  = 256
	maxSubjectBytes = 256
)

var validKeyID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

// roles has the fixed names of the roles. The --jwt-role flags rename them only in tokens.
var roles = map[string]auth.Roles{
	"read-only":  auth.RoleReadOnly,
	"write-only": auth.RoleWriteOnly,
	"read-write": auth.RoleReadWrite,
	"admin":      auth.RoleAdmin,
}

// key is one access key.
type key struct {
	secret  string
	subject string
	role    auth.Roles
	grants  grant.Set
	tenant  uuid.UUID
}

// keySet holds keys by their ID. It is not changed after parsing.
type keySet map[string]key

// parseKeys reads the text of a keys file. Its errors quote nothing from the file, because a typing mistake can put a
// secret anywhere.
func parseKeys(text string) (keySet, error) {
	root, err := parseYAML(text)
	if err != nil {
		return nil, err
	}

	const layout = "the file must have only `keys:`, with each access key ID indented below it"
	sections, err := entriesOf(root, layout)
	if err != nil {
		return nil, err
	}

	keys := keySet{}
	for _, section := range sections {
		if section.name != "keys" {
			return nil, lineError(section.line, layout)
		}
		if keys, err = parseKeyList(section.value); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func parseKeyList(node *yaml.Node) (keySet, error) {
	entries, err := entriesOf(node, "`keys` must map each access key ID to its settings; write `ID:` without a dash")
	if err != nil {
		return nil, err
	}

	keys := keySet{}
	for _, entry := range entries {
		if !validKeyID.MatchString(entry.name) {
			return nil, lineError(entry.line,
				"an access key ID has 1 to 128 letters, digits, dots, dashes and underscores")
		}
		if keys[entry.name], err = parseKey(entry); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func parseKey(of entry) (key, error) {
	settings, err := entriesOf(of.value, "an access key ID needs `secret: VALUE` and its other settings "+
		"indented below it, with a space after each colon")
	if err != nil {
		return key{}, err
	}

	k := key{tenant: broker.DefaultTenant}
	for _, setting := range settings {
		if setting.name == "grants" {
			k.grants, err = parseGrants(setting)
			if err != nil {
				return key{}, err
			}
			continue
		}
		if err := k.set(setting.name, setting.value.Value); err != nil {
			return key{}, lineError(setting.line, err.Error())
		}
	}

	switch {
	case k.secret == "":
		return key{}, lineError(of.line, "this key has no secret; add `secret:` below it")
	case k.subject == "":
		return key{}, lineError(of.line, "this key has no subject; add `subject:` with the name of its user")
	case k.role == 0 && k.grants.Empty():
		return key{}, lineError(of.line, "this key has no role; add `role:` or `grants:` below it")
	}
	return k, nil
}

// set applies a setting other than grants. The value is empty if it is a list or a mapping, which none accepts.
func (k *key) set(name, value string) error {
	if strings.Contains(value, "${") || name == "secret" && strings.HasPrefix(value, "file:") {
		// Taken literally, the connectors file's notation would be a secret that is easy to guess.
		return errors.New("${VARIABLE} and file:PATH are not expanded in this file; write the value itself")
	}

	switch name {
	case "secret":
		k.secret = value
		sized := len(value) >= minSecretBytes && len(value) <= maxSecretBytes
		if !sized || strings.ContainsFunc(value, isNotVisibleASCII) {
			return fmt.Errorf("a secret has %d to %d ASCII characters without spaces; "+
				"make one with `openssl rand -hex 20`, and quote one with punctuation", minSecretBytes, maxSecretBytes)
		}
	case "subject":
		k.subject = value
		if value == "" || len(value) > maxSubjectBytes || strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("a subject has 1 to %d bytes without control characters", maxSubjectBytes)
		}
	case "role":
		k.role = roles[value]
		if k.role == 0 {
			return errors.New("the role must be one of read-only, write-only, read-write and admin")
		}
	case "tenant":
		tenant, valid := parseTenant(value)
		if !valid {
			return errors.New("the tenant must be a UUID with hyphens; remove the line for the default tenant")
		}
		k.tenant = tenant
	default:
		return errors.New("unknown setting; a key has secret, subject, role, grants and tenant, each followed by `: `")
	}
	return nil
}

func isNotVisibleASCII(r rune) bool { return r <= ' ' || r > '~' }
