package web

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/fairshare"
)

func TestGateTellsTenantsAndCredentialsApart(t *testing.T) {
	t.Parallel()
	x := &Exchange{Tenant: uuid.New(), ProducerSub: "mailer"}
	require.Equal(t, fairshare.Caller{Tenant: x.Tenant, Credential: "mailer"}, x.gateCaller())
}
