package auth

import (
	"context"
	"strings"

	"waggle/internal/domain/grant"
)

// Access returns what the caller may do in a request of the level: everything if a role satisfies the level, and
// otherwise what its grants allow. A caller with grants may also push or read wherever its roles let it.
func (id *Identity) Access(level Level) grant.Set {
	if id.Roles.May(level) {
		return grant.All()
	}
	access := id.Grants
	if access.Empty() {
		return access
	}

	if id.Roles.May(WriteOnly) {
		access = access.Plus(grant.Produce)
	}
	if id.Roles.May(ReadOnly) {
		access = access.Plus(grant.Inspect)
	}
	return access
}

// Exempt reports whether a request needs no credential, because its path is public or skipped.
func (v *Verifier) Exempt(method, path string) bool {
	if within(path, "/api/v1/api-keys") { // a skipped prefix must not let anyone make credentials
		return false
	}
	return v.settings.skips(path) || LevelOf(method, path) == Public
}

// Admit is like Authorize, but also accepts a credential that has grants. The caller must then check each resource
// against Identity.Access.
func (v *Verifier) Admit(ctx context.Context, level Level, headers []string) (*Identity, *Refusal) {
	id, refusal := v.Authorize(ctx, Public, headers)
	if refusal == nil && id.Access(level).Empty() {
		return nil, noPermission
	}
	return id, refusal
}

// grants reads the claim, which is an array or a space-separated string. A malformed claim grants nothing.
func (s *Settings) grants(c claims) grant.Set {
	if s.GrantsClaim == "" {
		return grant.Set{}
	}
	parent, name := c.locate(s.GrantsClaim)
	texts := append(parent.texts(name), strings.Fields(parent.text(name))...)
	granted, _ := grant.Parse(texts)
	return granted
}
