package compat

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func TestACommandNamesItsTenant(t *testing.T) {
	var use Use
	use.Name, use.Tenant, use.Details = "shop.resize", defaultTenant, []string{"pause"}
	require.Equal(t, []Command{{"waggle", "task", "resume", "shop.resize"}}, freeTask(use))

	use.Tenant = uuid.New()
	want := Command{"waggle", "task", "resume", "shop.resize", "--tenant", use.Tenant.String()}
	require.Equal(t, []Command{want}, freeTask(use))
}

func TestANameThatLooksLikeAFlagStaysAName(t *testing.T) {
	var use Use
	use.Name, use.Details = "--all", []string{"limit"}
	command := freeTask(use)[0].With("--schema", "s")
	require.Equal(t, Command{"waggle", "task", "unlimit", "--schema", "s", "--", "--all"}, command)
}
