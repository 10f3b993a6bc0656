package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/auth"
	"waggle/api/kafka/group"
	"waggle/internal/domain/grant"
)

// groupUse is what a request does with a group.
type groupUse struct {
	// level is the role that allows it for every group.
	level auth.Level
	// need returns the grant that allows it in one topic.
	need func(topic, group string) grant.Need
	// possible reports whether the grants can meet that need in any topic.
	possible func(grants grant.Set, group string) bool
}

var (
	consumeGroup = groupUse{level: auth.ReadWrite, need: grant.ToConsume, possible: grant.Set.AllowsGroup}
	inspectGroup = groupUse{
		level: auth.ReadOnly,
		need:  grant.ToInspectGroup,
		possible: func(grants grant.Set, group string) bool {
			return grants.AllowsGroup(group) || grants.AllowsSome(grant.Inspect)
		},
	}
	manageGroup = groupUse{
		level:    auth.Admin,
		need:     func(topic, _ string) grant.Need { return grant.ToManage(topic) },
		possible: func(grants grant.Set, _ string) bool { return grants.AllowsSome(grant.Manage) },
	}
)

// mayUseGroup makes the check that needs only the group's name.
func (c *call) mayUseGroup(name string, use groupUse) bool {
	if c.may(use.level) || use.possible(c.grants, name) {
		return true
	}

	if use.level == auth.Admin {
		c.reportMissing(grant.ToManage(group.AnyTopic))
	} else {
		c.reportMissing(grant.ToConsume(group.AnyTopic, name))
	}
	return false
}

// useGroup returns the sender's group of that name, and the context in which the coordinator checks its grants.
func (c *call) useGroup(ctx context.Context, name string, use groupUse) (context.Context, group.Key, error) {
	if !c.mayUseGroup(name, use) {
		return ctx, group.Key{}, kerr.GroupAuthorizationFailed
	}
	return c.restrictGroups(ctx, use), group.Key{Tenant: c.tenant, Name: name}, nil
}

func (c *call) restrictGroups(ctx context.Context, use groupUse) context.Context {
	if c.may(use.level) {
		return ctx
	}
	return group.Restrict(ctx, &group.Permit{Grants: c.grants, Need: use.need, Report: c.reportMissing})
}
