package access

import (
	"cmp"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/internal/domain/grant"
)

// parseGrants reads the setting `grants` of a key. It drops the errors of package grant, which quote the file.
func parseGrants(setting entry) (grant.Set, error) {
	if setting.value.Kind != yaml.SequenceNode {
		return grant.Set{}, lineError(setting.line, "`grants` must be a list, such as [produce:orders, consume:emails]")
	}

	var texts []string
	for _, item := range setting.value.Content {
		text := cmp.Or(item.Alias, item).Value
		if strings.Contains(text, "${") {
			return grant.Set{}, lineError(item.Line, "${VARIABLE} is not expanded in this file; write the grant itself")
		}
		if _, err := grant.Parse([]string{text}); err != nil {
			return grant.Set{}, lineError(item.Line, "a grant is produce:, consume:, inspect: or manage: and then, "+
				"without a space, a queue name or a prefix followed by *")
		}
		texts = append(texts, text)
	}

	grants, err := grant.Parse(texts)
	if err != nil {
		text := fmt.Sprintf("a key has at most %d grants; use a prefix followed by *", grant.MaxGrants)
		return grant.Set{}, lineError(setting.line, text)
	}
	return grants, nil
}
