package apikey

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/apikey/store"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

var operator = Scope{Tenant: broker.DefaultTenant, Cluster: true}

// fixture has a service that polls only when its test says so.
type fixture struct {
	*testing.T
	db      *pg.DB
	service *Service
	log     *observer.ObservedLogs
	// statements counts those that name the tables of keys.
	statements atomic.Int64
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
	core, log := observer.New(zap.WarnLevel)
	f := &fixture{T: t, log: log, db: featuretest.Open(t, proxy.URL(), nil).Env.DB}
	proxy.Tap(func(sent pgtest.Sent) {
		if strings.Contains(sent.SQL, ".api_key") {
			f.statements.Add(1)
		}
	})
	f.service = New(f.db, zap.New(core), func(int64) {})
	f.service.keys.Refresh = nil
	return f
}

func (f *fixture) tryCreate(scope Scope, name string) (client.APIKey, error) {
	return NewAdmin(f.db, scope).CreateAPIKey(f.Context(), client.CreateAPIKeyRequest{Name: name, Role: roleAdmin})
}

func (f *fixture) create(scope Scope, name string) string {
	key, err := f.tryCreate(scope, name)
	require.NoError(f, err)
	return key.Secret
}

func (f *fixture) exec(statement string) {
	_, err := f.db.Pool().Exec(f.Context(), statement)
	require.NoError(f, err)
}

// accepts polls, and then reports whether the secret is valid.
func (f *fixture) accepts(secret string) bool {
	require.NoError(f, f.service.poll(f.Context()))
	_, _, err := f.service.keys.Find(f.Context(), secret)
	return err == nil
}

func requireRefusal(t testing.TB, code string, err error) {
	t.Helper()
	var refusal *feature.Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, code, refusal.Code)
}

func TestATenantsAdminReachesOnlyItsKeys(t *testing.T) {
	f := newFixture(t)
	own, other := Scope{Tenant: broker.DefaultTenant}, Scope{Tenant: uuid.New()}
	f.create(operator, "root")
	f.create(other, "theirs")
	f.create(own, "shared")
	namesake := f.create(other, "shared")

	admin := NewAdmin(f.db, own)
	listed, err := admin.APIKeys(t.Context())
	require.NoError(t, err)
	require.Len(t, listed, 1)
	require.Equal(t, own.Tenant.String(), listed[0].Tenant)
	require.Empty(t, listed[0].Secret)

	for _, name := range []string{"root", "theirs"} {
		_, err := admin.RotateAPIKey(t.Context(), name, client.RotateAPIKeyRequest{})
		requireRefusal(t, "api_key_not_found", err)
		requireRefusal(t, "api_key_not_found", admin.RevokeAPIKey(t.Context(), name))
	}
	_, err = admin.CreateAPIKey(t.Context(), client.CreateAPIKeyRequest{Name: "up", Role: roleAdmin, Operator: true})
	requireRefusal(t, "operator_required", err)
	require.NoError(t, admin.RevokeAPIKey(t.Context(), "shared"))
	require.True(t, f.accepts(namesake))

	listed, err = NewAdmin(f.db, operator).APIKeys(t.Context())
	require.NoError(t, err)
	require.Len(t, listed, 3)
}

func TestInvalidKeysAreRefused(t *testing.T) {
	t.Parallel()
	secret := keyset.NewSecret()
	for _, request := range []client.CreateAPIKeyRequest{
		{Role: roleAdmin},
		{Name: "a/b", Role: roleAdmin},
		{Name: "a\n", Role: roleAdmin},
		{Name: strings.Repeat("a", 129), Role: roleAdmin},
		{Name: secret, Role: roleAdmin},
		{Name: "a"},
		{Name: "a", Role: "root"},
		{Name: "a", Role: roleAdmin, Grants: []string{"read:q"}},
		{Name: "a", Grants: slices.Repeat([]string{"kv:" + strings.Repeat("n", 1000)}, 9)},
		{Name: "a", Role: roleAdmin, ExpiresInSeconds: -1},
		{Name: "a", Role: roleAdmin, ExpiresInSeconds: 1 << 62},
	} {
		_, err := newKey(operator, request)
		requireRefusal(t, "api_keys_bad_request", err)
		require.NotContains(t, err.Error(), secret)
	}
}

func TestKeysAreLimited(t *testing.T) {
	f := newFixture(t)
	own := Scope{Tenant: broker.DefaultTenant}
	f.create(own, "first")
	_, err := f.tryCreate(own, "first")
	requireRefusal(t, "api_key_exists", err)

	const copies = `insert into waggle.api_key select gen_random_uuid(), %s, n, false, role, grants, hash, retiring,
		created_at from waggle.api_key, generate_series(2, %d) n where name = 'first'`
	f.exec(fmt.Sprintf(copies, "tenant", maxKeysPerTenant))
	_, err = f.tryCreate(own, "more")
	requireRefusal(t, "api_key_limit", err)
	f.create(Scope{Tenant: uuid.New()}, "more")

	f.exec(fmt.Sprintf(copies, "gen_random_uuid()", maxKeys-maxKeysPerTenant))
	_, err = f.tryCreate(Scope{Tenant: uuid.New()}, "more")
	requireRefusal(t, "api_key_limit", err)
	require.True(t, f.accepts(f.create(operator, "rescue")))
}

func TestRepeatedRotationsKeepTheOverlap(t *testing.T) {
	f := newFixture(t)
	admin := NewAdmin(f.db, operator)
	first := f.create(operator, "k")
	for range maxRetiring {
		key, err := admin.RotateAPIKey(t.Context(), "k", client.RotateAPIKeyRequest{OverlapSeconds: 3600})
		require.NoError(t, err)
		require.True(t, f.accepts(key.Secret))
		require.True(t, f.accepts(first))
	}
	_, err := admin.RotateAPIKey(t.Context(), "k", client.RotateAPIKeyRequest{OverlapSeconds: 3600})
	requireRefusal(t, "api_key_limit", err)

	last, err := admin.RotateAPIKey(t.Context(), "k", client.RotateAPIKeyRequest{})
	require.NoError(t, err)
	require.False(t, f.accepts(first))
	require.True(t, f.accepts(last.Secret))

	f.exec("update waggle.api_key set expires_at = now(); update waggle.api_key_version set version = version + 1")
	require.False(t, f.accepts(last.Secret))
	_, err = admin.RotateAPIKey(t.Context(), "k", client.RotateAPIKeyRequest{})
	requireRefusal(t, "api_key_expired", err)
}

func TestARotationExtendsNoSecret(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	now := time.Unix(0, 0)
	key := store.Key{Hash: []byte("first"), ExpiresAt: new(after(now, 50))}
	for i := range 2000 {
		now = after(now, random.Int64N(20))
		before := secretsOf([]*store.Key{&key})
		request := client.RotateAPIKeyRequest{
			OverlapSeconds: random.Int64N(99), ExpiresInSeconds: random.Int64N(3) * 40,
		}
		rotated := key
		if renew(&rotated, request, now) != nil {
			continue
		}
		key = rotated
		key.Hash = fmt.Append(nil, i)

		for hash, secret := range secretsOf([]*store.Key{&key}) {
			require.False(t, secret.Until.After(*key.ExpiresAt))
			if old, existed := before[hash]; existed {
				require.False(t, secret.Until.After(old.Until))
				require.False(t, secret.Until.After(after(now, request.OverlapSeconds)))
			}
		}
	}
}

func TestThePollFollowsARestore(t *testing.T) {
	f := newFixture(t)
	kept := f.create(operator, "kept")
	require.True(t, f.accepts(kept))
	restore := fmt.Sprintf("delete from waggle.api_key where name <> 'kept';"+
		"update waggle.api_key_version set version = %d", f.service.loaded.Load().Version)

	// The broker misses the restore, and then finds as many keys and changes as before.
	lost := f.create(operator, "lost")
	require.True(t, f.accepts(lost))
	f.exec(restore)
	later := f.create(operator, "later")
	require.False(t, f.accepts(lost))
	require.True(t, f.accepts(later))

	f.exec(restore)
	require.False(t, f.accepts(later))
	require.Equal(t, 1, f.log.FilterField(zap.String("code", "WG0051")).Len())

	f.exec("delete from waggle.api_key")
	require.False(t, f.accepts(kept))
}

func TestRequestsCostNoStatementsOfTheirOwn(t *testing.T) {
	f := newFixture(t)
	secret := f.create(operator, "k")
	require.True(t, f.accepts(secret))
	f.service.keys.Refresh = f.service.awaitPoll

	f.service.Hint(f.service.loaded.Load().Version)
	_, _, err := f.service.keys.Find(t.Context(), secret)
	require.NoError(t, err)
	require.Empty(t, f.service.hurry, "neither a known key nor a known version asks for a poll")
	f.service.Hint(1)
	require.Len(t, f.service.hurry, 1)

	f.statements.Store(0)
	began := time.Now()
	ctx, stop := context.WithCancel(t.Context())
	var service, clients sync.WaitGroup
	service.Go(func() { _ = f.service.Run(ctx) })
	for range 100 {
		clients.Go(func() {
			for range 10 {
				_, _, _ = f.service.keys.Find(ctx, keyset.NewSecret())
			}
		})
	}
	clients.Wait()
	stop()
	service.Wait()
	require.Positive(t, f.statements.Load())
	require.LessOrEqual(t, f.statements.Load(), int64(time.Since(began)/pollGap)+3)

	require.NoError(t, f.service.RecordUses(ctx))
	listed, err := NewAdmin(f.db, operator).APIKeys(t.Context())
	require.NoError(t, err)
	require.NotZero(t, listed[0].LastUsedAt)
}
