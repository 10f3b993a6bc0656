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
	defer func() { _ = broker.Stop() }()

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

func ExampleNewStreamWithCodec() {
	ctx := context.Background()
	broker, err := enginetest.Start(ctx) // in production: client.New or engine.Open
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = broker.Stop() }()

	images := client.NewStreamWithCodec(broker.Client(), "images", client.BytesCodec{})
	if err := images.Send(ctx, []byte{0xff, 0xd8, 0xff}); err != nil {
		log.Fatal(err)
	}

	got, err := broker.Client().Pop(ctx, client.PopRequest{Queue: "images", Wait: true})
	if err != nil {
		log.Fatal(err)
	}
	m := got.Messages[0]
	fmt.Printf("%x %s %s\n", m.Bytes(), m.Wire.Encoding, m.Data)
	// Output:
	// ffd8ff base64 {"base64":"/9j/"}
}
