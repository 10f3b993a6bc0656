package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Pop maintenance holds on every broker, with and without the mesh, outlives a restart of all, and loses nothing.
func TestPopMaintenanceIsClusterWideAndDurable(t *testing.T) {
	t.Parallel()
	for name, mesh := range map[string]string{"hints": "on", "heartbeats": "off"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testkit.StartCluster(t, pgtest.New(t).URL, 2, "WAGGLE_MESH="+mesh)
			const path = "/api/v1/system/maintenance/pop"
			turn := func(on string) {
				got := testkit.Call(t, http.MethodPost, c[0].URL+path, `{"enabled":`+on+`}`)
				require.Equal(t, http.StatusOK, got.Status, got.Body)
				require.Eventually(t, func() bool {
					// A look at shared-state asks the broker itself, and not the database.
					state := testkit.Call(t, http.MethodGet, c[1].URL+"/api/v1/system/shared-state", "")
					return state.Body == `{"enabled":false,"reason":"single_node_segments_broker",`+
						`"maintenance_mode":false,"pop_maintenance_mode":`+on+`}`
				}, testkit.Timeout, 10*time.Millisecond)
			}
			other := testkit.NewClient(t, c[1].URL)
			if mesh == "on" {
				c.AwaitMesh(t)
				const heartbeat = 5 * time.Second
				requireMoreRoundsThanPolls(t, heartbeat, func() {
					turn("true")
					turn("false")
				})
			}
			parked := make(chan *client.PopAnswer, 1)
			go func() {
				got, err := other.Pop(t.Context(), client.PopRequest{
					Queue: "held", Wait: true, Timeout: 5 * time.Minute, AutoAck: true,
				})
				if err == nil {
					parked <- got
				}
			}()
			turn("true")
			_, err := testkit.NewClient(t, c[0].URL).Push(t.Context(), []client.Item{{Queue: "held"}})
			require.NoError(t, err)
			got, err := other.Pop(t.Context(), client.PopRequest{Queue: "held"})
			require.NoError(t, err)
			require.Nil(t, got)
			select {
			case <-parked:
				t.Fatal("a pop that was parked before got a message")
			case <-time.After(time.Second):
			}
			for _, m := range c {
				requireExchange(t, m, mesh == "on")
			}
			turn("false")
			select {
			case got := <-parked:
				require.Len(t, got.Messages, 1)
			case <-time.After(testkit.Timeout):
				t.Fatal("the parked pop got nothing after maintenance")
			}

			turn("true")
			c[0].Kill()
			if mesh == "on" {
				testkit.Eventually(t, "the dead peer is known as such", func() bool {
					answer := exchangeOf(t, c[1])
					return answer.Enabled && answer.Dead == 1 && len(answer.Peers) == 0
				})
			}
			c[1].Kill()
			c[1].Restart(t)
			require.Equal(t, "no_peers", exchangeOf(t, c[1]).Reason, "it is alone")
			state := testkit.Call(t, http.MethodGet, c[1].URL+"/api/v1/system/maintenance", "")
			require.Contains(t, state.Body, `"popMaintenanceMode":true`)
		})
	}
}

// exchange is what a broker says of what brokers told each other.
type exchange struct {
	ServerID string   `json:"server_id"`
	Reason   string   `json:"reason"`
	Port     int      `json:"port"`
	Peers    []string `json:"peers"`
	Alive    int      `json:"servers_alive"`
	Dead     int      `json:"servers_dead"`
	Sent     int      `json:"messages_sent"`
	Received int      `json:"messages_received"`
	Enabled  bool     `json:"enabled"`
	Paused   bool     `json:"pop_maintenance_mode"`
}

func exchangeOf(t *testing.T, m *testkit.Member) (answer exchange) {
	t.Helper()
	got := testkit.Call(t, http.MethodGet, m.URL+"/internal/api/inter-instance/stats", "")
	require.Equal(t, http.StatusOK, got.Status)
	require.NoError(t, json.Unmarshal([]byte(got.Body), &answer))
	return answer
}

// requireExchange checks it for one of two brokers, during pop maintenance.
func requireExchange(t *testing.T, m *testkit.Member, mesh bool) {
	t.Helper()
	answer := exchangeOf(t, m)
	require.Equal(t, m.Name, answer.ServerID)
	require.Equal(t, mesh, answer.Enabled)
	require.True(t, answer.Paused)
	if !mesh {
		require.Equal(t, "no_peers", answer.Reason)
		require.Empty(t, answer.Peers)
		return
	}
	require.Len(t, answer.Peers, 1)
	require.Equal(t, 1, answer.Alive)
	require.Zero(t, answer.Dead)
	require.Positive(t, answer.Port)
	require.NotContains(t, answer.Peers[0], fmt.Sprintf(":%d", answer.Port), "the port is this broker's own")
	require.Positive(t, answer.Sent)
	require.Positive(t, answer.Received)
}
