package javatest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

func TestAConsumerWithoutAGroupSkipsNothingAfterAFailover(t *testing.T) {
	javatest.Require(t)
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary), pgtest.Finalized())
	standby := pgtest.NewStandby(t, primary)
	service := pgtest.NewProxy(t, database.URL)
	cluster := javatest.StartClusterOn(t, service.URL())
	cluster.CreateTopic(t, "events", 1)

	var produced []string
	produce := func(values ...string) {
		var records []*kgo.Record
		for _, value := range values {
			records = append(records, &kgo.Record{Topic: "events", Value: []byte(value)})
		}
		cluster.Produce(t, records...)
		produced = append(produced, values...)
	}

	produce("kept-1", "kept-2")
	standby.CatchUp()
	standby.Lag()
	produce("lost-1", "lost-2", "pause")
	program := javatest.Program{Module: javatest.KafkaModule, Class: "AssignedReader"}
	reader := program.Start(t, cluster.Bootstrap(), "events")
	reader.Await(t, "pause")

	primary.StopImmediately()
	t.Cleanup(primary.Start) // for dropping the database
	standby.Promote()
	service.Redirect(t, database.On(standby.Server))
	produce("new-1", "new-2", "new-3", "new-4", "end")

	require.Equal(t, produced, strings.Fields(reader.Finish(t)))
}
