package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnApplicationsHTTPClientFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	elsewhere := newFake(t, http.StatusOK, `{}`)
	proxy := newFakeFunc(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
	})
	own := &http.Client{}

	c := newClient(t, Config{URLs: []string{proxy.URL}, Token: "secret", HTTP: own, Rounds: 1})
	_, err := c.Admin().KVNamespaces(t.Context())
	require.Error(t, err)
	require.Empty(t, elsewhere.requests)
	require.Nil(t, own.CheckRedirect, "the application's client is unchanged")
}

func TestAPrintedClientShowsNoSecret(t *testing.T) {
	t.Parallel()
	c := newClient(t, Config{URLs: []string{"http://app:quince@127.0.0.1:1"}, Token: "quince"})
	for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
		require.NotContains(t, fmt.Sprintf(verb, c), "quince", verb)
	}
}

func TestAPrintedConfigShowsNoSecret(t *testing.T) {
	t.Parallel()
	config := Config{URLs: []string{"http://app:quince@broker:1"}, Token: "quince"}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
		for _, value := range []any{config, &config, struct{ Waggle Config }{config}} {
			printed := fmt.Sprintf(verb, value)
			require.NotContains(t, printed, "quince", verb)
			require.Contains(t, printed, "broker:1", verb)
		}
	}
	require.Contains(t, config.URLs[0], "quince", "the configuration is unchanged")
}

func TestAStreamRefusesOneTransactionIDForAllItsMessages(t *testing.T) {
	t.Parallel()
	_, err := NewStream[int](nil, "q", WithTransactionID("once")).Item(t.Context(), 1)
	require.ErrorIs(t, err, ErrInvalid)
	require.ErrorContains(t, err, "WithTransactionID")
}

func TestATransactionRequiresItsConditionalWrites(t *testing.T) {
	t.Parallel()
	put := KVPut("n", "k", nil)
	cases := map[string]struct {
		op         KVOp
		isRequired bool
	}{
		"if absent":          {put.IfAbsent(), true},
		"if version":         {put.IfVersion(7), true},
		"increment":          {KVIncr("n", "k", 1), true},
		"delete of version":  {KVDelete("n", "k").IfVersion(7), true},
		"delete":             {KVDelete("n", "k"), false},
		"delete or rollback": {KVDelete("n", "k").OrRollback(), true},
		"or continue":        {put.IfAbsent().OrContinue(), false},
		"get":                {KVGet("n", "k"), false},
	}
	for name, c := range cases {
		transaction := Transaction{KV: []KVOp{c.op}}
		body, err := transaction.encode()
		require.NoError(t, err)

		var sent struct{ KV []KVOp }
		require.NoError(t, json.Unmarshal(body, &sent))
		require.Equal(t, c.isRequired, sent.KV[0].Required, name)
		require.Equal(t, c.op, transaction.KV[0], "the caller's operation is unchanged")
	}
}

func TestARefusedAckIsAnError(t *testing.T) {
	t.Parallel()
	broker := newFake(t, http.StatusOK, `[{"index":0,"transactionId":"a","success":false,"error":"lease expired"}]`)
	c := newClient(t, Config{URLs: []string{broker.URL}})
	ack := Ack{TransactionID: "a", PartitionID: "p", Status: Completed}

	result, err := c.Ack(t.Context(), "g", ack)
	require.ErrorIs(t, err, ErrLeaseLost)
	require.Equal(t, "lease expired", result.Error)

	results, err := c.AckBatch(t.Context(), "g", []Ack{ack})
	require.ErrorContains(t, err, "1 of 1 acks")
	require.Len(t, results, 1)
}
