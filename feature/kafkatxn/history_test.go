package kafkatxn_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

type step func(*producer) error

func produceStep(partition int32, value string) step {
	return func(p *producer) error {
		response := do[*kmsg.ProduceResponse](p.fixture, p.batch(partition, value))
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
}

func addStep(partition int32) step { return func(p *producer) error { return p.add(partition) } }
func initStep(p *producer) error   { return p.init(10 * time.Minute) }
func groupStep(p *producer) error  { return p.addGroup("g") }
func offsetStep(p *producer) error { return p.offsetAs("", -1, 1) }
func commitStep(p *producer) error { return p.end(true) }
func abortStep(p *producer) error  { return p.end(false) }

// run stops at the first error, as a client does.
func (p *producer) run(steps []step) error {
	for _, next := range steps {
		if err := next(p); err != nil {
			return err
		}
	}
	return nil
}

func fixtureAt(t *testing.T, url string) *fixture {
	planes := []*featuretest.Plane{featuretest.Open(t, url, nil), featuretest.Open(t, url, nil)}
	return fixtureOn(t, kafkatest.On(t, planes))
}

// reconnect spares the next requests the retriable error of a lost connection.
func (f *fixture) reconnect() {
	for _, b := range f.cluster.Brokers {
		testkit.Eventually(f, "the broker has reconnected", func() bool {
			_, err := pg.ReadValue[int](f.Context(), b.Env.DB, "select 1")
			return err == nil
		})
	}
}

// beginHistory imitates a restore that loses nothing.
func (f *fixture) beginHistory() {
	f.exec("update waggle.schema_step set name = name")
	f.reconnect()
}

// span is a producer's requests before the backup, those that the restore loses, and those after it.
type span struct {
	producer          *producer
	kept, lost, after []step
}

// spans has a producer for each position of the backup, and each position of the restore in the last transaction.
func (f *fixture) spans() (spans []span) {
	record := produceStep(0, `"half"`)
	for name, script := range map[string]struct{ earlier, last []step }{
		"offsets": {[]step{initStep}, []step{addStep(0), record, groupStep, offsetStep, commitStep}},
		"records": {[]step{initStep}, []step{addStep(0), record, addStep(1), produceStep(1, `"half"`), commitStep}},
		"commit":  {[]step{initStep, addStep(0), commitStep}, []step{addStep(0), record, commitStep}},
		"abort":   {[]step{initStep, addStep(0), record, abortStep}, []step{addStep(0), record, commitStep}},
		"epoch":   {[]step{initStep, groupStep, initStep}, []step{addStep(0), record, groupStep, commitStep}},
	} {
		steps := append(script.earlier, script.last...)
		for restore := len(script.earlier) + 1; restore < len(steps); restore++ {
			for backup := range restore + 1 {
				id := fmt.Sprintf("%s: backup at %d, restore at %d", name, backup, restore)
				p := &producer{fixture: f, id: id, Producer: store.Producer{ID: -1, Epoch: -1}}
				spans = append(spans, span{p, steps[:backup], steps[backup:restore], steps[restore:]})
			}
		}
	}
	return spans
}

func (f *fixture) requireNoSpanCommits(backUp, restore func()) {
	spans := f.spans()
	for _, s := range spans {
		require.NoError(f, s.producer.run(s.kept))
	}
	backUp()
	for _, s := range spans {
		require.NoError(f, s.producer.run(s.lost))
	}
	restore()
	f.reconnect()

	refusals := []error{kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping}
	for _, s := range spans {
		assert.Contains(f, refusals, s.producer.run(s.after), s.producer.id)
	}
	f.requireNothingLeft()

	// The aborts have raised the stored epochs, some to one that a lost request had issued.
	for _, s := range spans {
		assert.Contains(f, refusals, s.producer.run(s.after), s.producer.id)
	}
	require.Empty(f, f.popped())
	f.requireCommitted(-1)
}

func TestNoTransactionCommitsAcrossARestore(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	var restore func(*pgtest.Database)
	backUp := func() { restore = testkit.Dump(t, database) }
	fixtureAt(t, database.URL).requireNoSpanCommits(backUp, func() { restore(database) })
}

func TestNoTransactionCommitsAcrossAFailover(t *testing.T) {
	t.Parallel()
	primary := pgtest.NewServer(t, map[string]string{"fsync": "off"})
	address := pgtest.NewProxy(t, pgtest.New(t, pgtest.On(primary), pgtest.Finalized()).URL)
	standby := pgtest.NewStandby(t, primary)

	lag := func() {
		standby.CatchUp()
		standby.Lag()
	}
	fixtureAt(t, address.URL()).requireNoSpanCommits(lag, func() {
		primary.StopImmediately()
		standby.Promote()
		address.Redirect(t, standby.SuperURL())
	})
}

func TestEveryVersionRefusesAProducerOfAnEarlierHistory(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	idle, open := f.producer("idle"), f.producer("open")
	open.send("1")
	f.beginHistory()

	for version, fenced := range []error{
		kerr.InvalidProducerEpoch, kerr.InvalidProducerEpoch, kerr.ProducerFenced, kerr.ProducerFenced,
	} {
		f.adjust = func(request kmsg.Request) { request.SetVersion(int16(version)) }
		require.Equal(t, fenced, open.end(true))
		require.Equal(t, fenced, idle.end(true))
		require.Equal(t, kerr.InvalidProducerIDMapping, idle.add(0))
		require.Equal(t, kerr.InvalidProducerIDMapping, idle.addGroup("g"))
		require.Equal(t, kerr.InvalidProducerEpoch, idle.offsetAs("", -1, 1))
		require.NoError(t, idle.end(false), "clients abort before they initialize again")
	}
	for version := int16(3); version <= plain("1").Version; version++ {
		f.adjust = func(request kmsg.Request) { request.SetVersion(version) }
		f.produce(idle.batch(0, "2"), kerr.InvalidProducerEpoch)
	}
}

func TestAProducerOfALostEpochCannotJoinItsSuccessor(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	f.producer("a")
	lost := f.producer("a")
	f.exec("update waggle.kafka_transaction set epoch = 0")
	f.beginHistory()

	successor := f.producer("a")
	successor.send("1")
	require.Error(t, lost.end(true))
	require.NoError(t, successor.end(true))
}

func TestATransactionAbortsAfterARestoreThatGrantsPrivilegesLast(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	f.exec("revoke insert on waggle.kafka_epoch from current_user")
	f.beginHistory()
	for range f.conns {
		f.producer("opens the connections")
	}

	f.exec("grant insert on waggle.kafka_epoch to current_user")
	require.Equal(t, kerr.ProducerFenced, p.end(true))
}

func TestAnIdleClientContinuesInANewHistoryAfterOneAbort(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	client := f.cluster.Client(t, kgo.TransactionalID("a"), kgo.DefaultProduceTopic("out"))
	transact := func(value string) error {
		require.NoError(t, client.BeginTransaction())
		err := client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()
		require.NoError(t, client.EndTransaction(t.Context(), err == nil))
		return err
	}

	require.NoError(t, transact("1"))
	f.beginHistory()
	require.ErrorIs(t, transact("2"), kerr.InvalidProducerIDMapping)
	require.NoError(t, transact("3"))
	require.ElementsMatch(t, []string{"1", "3"}, f.popped())
}

func TestACrashAbortsOnlyTransactionsWithAGroup(t *testing.T) {
	t.Parallel()
	server := pgtest.NewServer(t, map[string]string{"fsync": "off"})
	f := fixtureAt(t, pgtest.New(t, pgtest.On(server), pgtest.Finalized()).URL)
	has, adds, without := f.producer("has"), f.producer("adds"), f.producer("without")
	idle, offsetsFirst := f.producer("idle"), f.producer("offsets first")
	has.sendOffset(1)
	adds.send("2")
	without.send("3")

	server.StopImmediately()
	server.Start()
	f.reconnect()
	require.Equal(t, 2, f.count("waggle.kafka_epoch"))

	has.requireFenced()
	f.requireCommitted(-1)
	for _, p := range []*producer{adds, offsetsFirst} {
		require.Equal(t, kerr.InvalidProducerIDMapping, p.addGroup("g"))
		require.NoError(t, p.end(false))
	}
	require.NoError(t, without.end(true))
	idle.send("4")
	require.NoError(t, idle.end(true))
	require.Equal(t, []string{"3", "4"}, f.popped())

	for i, p := range []*producer{adds, offsetsFirst, without} {
		p.sendOffset(int64(i))
		require.NoError(t, p.end(true))
		f.requireCommitted(int64(i))
	}
}

func TestAnEpochWithoutATimelineCountsAsAFailover(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	f.exec(`update waggle.kafka_epoch set server = server || '{"timeline": ""}';
		insert into waggle.kafka_epoch select epoch + 1, now(), server from waggle.kafka_epoch`)
	require.Equal(t, kerr.ProducerFenced, p.end(true))
}

func TestASynchronousFailoverAbortsOnlyTransactionsWithAGroup(t *testing.T) {
	t.Parallel()
	primary := pgtest.NewServer(t, map[string]string{"fsync": "off"})
	address := pgtest.NewProxy(t, pgtest.New(t, pgtest.On(primary), pgtest.Finalized()).URL)
	standby := pgtest.NewStandby(t, primary)
	standby.Synchronous()
	f := fixtureAt(t, address.URL())
	has, without, restored := f.producer("has"), f.producer("without"), f.producer("restored")
	has.sendOffset(1)
	without.send("2")
	restored.send("3")

	primary.StopImmediately()
	standby.Promote()
	address.Redirect(t, standby.SuperURL())
	f.reconnect()
	require.Equal(t, kerr.ProducerFenced, has.end(true))
	require.NoError(t, without.end(true))

	f.beginHistory()
	require.Equal(t, kerr.ProducerFenced, restored.end(true))
	require.Equal(t, []string{"2"}, f.popped())
}

func TestACommitIsNotReportedAsAbortedInANewHistory(t *testing.T) {
	crash := func(f *fixture) {
		f.exec("insert into waggle.kafka_epoch select epoch + 1, now(), server from waggle.kafka_epoch")
	}
	for name, event := range map[string]func(*fixture){"crash": crash, "restore": (*fixture).beginHistory} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, kafkatxn.Limits{})
			p := f.producer("a")
			p.send("1")
			require.NoError(t, p.end(true))

			event(f)
			require.Equal(t, kerr.InvalidTxnState, p.end(false))
			require.Equal(t, kerr.InvalidProducerIDMapping, p.addGroup("g"))
			require.NoError(t, p.end(false), "this abort is for the next transaction")
		})
	}
}
