package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAnEmbeddedBrokerJoinsAndLeadsACluster(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := testkit.StartCluster(t, database, 2, "WAGGLE_NEVER_LEAD=true")
	e, err := engine.Open(t.Context(), engine.Config{DatabaseURL: database, Name: "app", MeshListen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close(t.Context())) }()
	remote := testkit.NewClient(t, brokers.URLs()...)
	testkit.Eventually(t, "the embedded broker leads three members", func() bool {
		view, err := remote.Admin().Cluster(t.Context())
		return err == nil && len(view.Members) == 3 && view.Leader != nil && view.Leader.Name == "app"
	})
	testkit.SendAndWork(t, e.Client(), remote, "out")
	testkit.SendAndWork(t, remote, e.Client(), "in")
}
