// Package testkit starts real broker processes for the tests of any package.
//
//	func TestMain(m *testing.M) { testkit.Main(m) }
//
//	func TestAMessageSurvivesAKill(t *testing.T) {
//		brokers := testkit.StartCluster(t, pgtest.New(t).URL, 3)
//		c := testkit.NewClient(t, brokers.URLs()...)
//		require.NoError(t, client.NewStream[int](c, "orders").Send(t.Context(), 1))
//		brokers[0].Kill()
//		require.Len(t, testkit.ReceiveMessages(t, c, "orders", 1), 1)
//	}
//
// Every process ends with its test, and a panic in a broker's log fails the test. Package ledger adds audited
// workloads, and its subpackages those for Kafka and SQS. Package featuretest runs a data plane inside the test
// process, which is faster and covered by the race detector.
package testkit
