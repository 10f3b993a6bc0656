package api

import (
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/internal/domain/longpoll"
)

func TestOnlyItsTenantAndCredentialNameAWait(t *testing.T) {
	t.Parallel()
	keyOf := func(tenant byte, identity *auth.Identity, token string) longpoll.Key {
		request := &http.Request{Header: http.Header{authorizationHeader: {token}}}
		return waitKey(&web.Exchange{Tenant: uuid.UUID{tenant}, Identity: identity, R: request}, "id")
	}
	worker := &auth.Identity{Subject: "worker"}
	require.Equal(t, keyOf(1, worker, "old"), keyOf(1, worker, "refreshed"))

	seen := map[longpoll.Key]bool{}
	for i, key := range []longpoll.Key{
		keyOf(1, nil, ""), keyOf(2, nil, ""), keyOf(1, worker, "a"), keyOf(2, worker, "a"),
		keyOf(1, &auth.Identity{Subject: "other"}, "a"),
		keyOf(1, &auth.Identity{Subject: "worker", Validity: t.Context()}, "a"),
		keyOf(1, &auth.Identity{Subject: "worker", Tenant: "*"}, "a"),
		keyOf(1, &auth.Identity{}, "a"), keyOf(1, &auth.Identity{}, "b"), keyOf(2, &auth.Identity{}, "b"),
	} {
		require.False(t, seen[key], "caller %d", i)
		seen[key] = true
	}
}
