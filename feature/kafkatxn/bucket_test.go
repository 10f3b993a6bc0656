package kafkatxn_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
)

func (f *fixture) initNew(id string) error {
	p := &producer{fixture: f, id: id, Producer: store.Producer{ID: -1, Epoch: -1}}
	return p.init(time.Minute)
}

func TestTransactionalIDsAreBounded(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{IDs: 2})
	f.producer("of another tenant")
	f.exec("update waggle.kafka_transaction set tenant = gen_random_uuid()")

	f.producer("a")
	f.producer("b")
	require.ErrorIs(t, f.initNew("c"), kerr.PolicyViolation)
	require.NoError(t, f.initNew("a"), "an existing ID keeps working")

	f.age("8 days")
	f.requireNothingLeft()
	require.NoError(t, f.initNew("c"))
}

func TestTransactionalIDsFillTheirBuckets(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{IDs: 3000})
	f.producer("first")
	f.exec(`insert into waggle.kafka_transaction
		select (prefix || substr(md5(n::text), 3))::uuid, tenant, prefix || n, producer, epoch, previous_producer,
			previous_epoch, state, timeout, changed_at, history, groups
		from waggle.kafka_transaction, unnest('{00,80,ff}'::text[]) prefix, generate_series(1, 997) n`)

	for i := range 40 {
		if err := f.initNew(fmt.Sprint("id-", i)); err != nil {
			require.ErrorIs(t, err, kerr.PolicyViolation)
		}
	}
	require.Equal(t, 3000, f.count("waggle.kafka_transaction"))
}
