package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"waggle/client"
	"waggle/engine/enginetest"
)

func ExampleClient_Transact() {
	ctx := context.Background()
	broker, err := enginetest.Start(ctx) // in production: client.New or engine.Open
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Stop()

	for range 2 {
		_, err := broker.Client().Transact(ctx, client.Transaction{
			KV:   []client.KVOp{client.KVPut("welcomed", "ada", nil).IfAbsent().OrRollback()},
			Push: []client.Item{{Queue: "mail", Payload: []byte(`"Welcome, Ada"`)}},
		})
		fmt.Println("sent:", err == nil, "sent before:", errors.Is(err, client.ErrPrecondition))
	}
	// Output:
	// sent: true sent before: false
	// sent: false sent before: true
}
