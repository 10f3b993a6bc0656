package compat

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func TestACommandNamesItsTenant(t *testing.T) {
	var use Use
	use.Queue, use.Tenant = "q", defaultTenant
	require.Equal(t, []Command{{"waggle", "queue", "delete", "q"}}, deleteQueue(use, Target{}))

	use.Tenant = uuid.New()
	want := Command{"waggle", "queue", "delete", "q", "--tenant", use.Tenant.String()}
	require.Equal(t, []Command{want}, deleteQueue(use, Target{}))
}

func TestANameThatLooksLikeAFlagStaysAName(t *testing.T) {
	var use Use
	use.Queue = "--all"
	command := deleteQueue(use, Target{})[0].With("--schema", "s")
	require.Equal(t, Command{"waggle", "queue", "delete", "--schema", "s", "--", "--all"}, command)
}
