package auth

import (
	"encoding/json"
	"strings"
)

// locate resolves a dotted path such as realm_access.roles to the object that holds the claim and its name there. Names
// may contain dots themselves (https://example.com/roles), so the longest matching name wins at each level. The object is
// nil if the claim does not exist. The configured path bounds the depth, whatever the token contains.
func (c claims) locate(path string) (parent claims, name string) {
	if _, found := c[path]; found {
		return c, path
	}
	for dot := strings.LastIndexByte(path, '.'); dot > 0; dot = strings.LastIndexByte(path[:dot], '.') {
		var nested claims
		if json.Unmarshal(c[path[:dot]], &nested) == nil {
			return nested.locate(path[dot+1:])
		}
	}
	return nil, ""
}

// roleNames returns the role names at path. The claim must be an array if isArray is set and a string otherwise, except
// for OAuth scopes, which providers send as an array or a space-separated string. No other string is split: the role
// "billing admin" must not grant "admin".
func (c claims) roleNames(path string, isArray bool) []string {
	parent, name := c.locate(path)
	switch {
	case name == "scope" || name == "scp":
		return append(parent.texts(name), strings.Split(parent.text(name), " ")...)
	case isArray:
		return parent.texts(name)
	}
	return []string{parent.text(name)}
}
