// Command released_program passes messages between an engine and a bare broker on the database in its argument.
// It is written against release 0.5.0. If it stops compiling, restore the API instead of changing this file.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/client"
	"waggle/engine"
	"waggle/pg"
	"waggle/pg/schema"
)

func main() {
	ctx := context.Background()
	embedded, err := engine.Open(ctx, engine.Config{DatabaseURL: os.Args[1]})
	check(err)
	_, err = embedded.Client().Push(ctx, []client.Item{{Queue: "orders", Payload: []byte(`"order"`)}})
	check(err)

	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(ctx, pg.Config{URL: os.Args[1], MaxConns: 16, Knows: knows})
	check(err)
	defer db.Close()
	_, err = db.SchemaVersion(ctx)
	check(err)

	ids, err := wireid.NewCodec([]byte("key"))
	check(err)
	bare := broker.New(broker.Config{DB: db, IDs: ids, Logger: zap.NewNop(), Registerer: prometheus.NewRegistry()})
	defer bare.Close()
	handleOrder(ctx, bare)

	invoices, err := embedded.Client().Pop(ctx, client.PopRequest{Queue: "invoices", Wait: true})
	check(err)
	fmt.Printf("the engine popped %s\n", invoices.Messages[0].Data)
	check(embedded.Close(ctx))
}

func handleOrder(ctx context.Context, b *broker.Broker) {
	tenant := broker.DefaultTenant
	_, err := b.Configure(ctx, broker.ConfigureRequest{Tenant: tenant, Queue: "orders", CreateOnly: true})
	fmt.Println("the queue exists:", errors.Is(err, broker.ErrQueueExists))

	answer, err := b.Pop(ctx, broker.PopRequest{Tenant: tenant, Queue: "orders", Batch: 1, Partitions: 1})
	check(err)
	defer answer.Release()
	part := answer.Parts[0]
	fmt.Printf("the broker popped %s\n", part.Messages[0].Payload)

	invoice := broker.PushItem{Queue: "invoices", Partition: "Default", Payload: []byte(`"invoice"`)}
	pushed := b.Push(ctx, tenant, "", []broker.PushItem{invoice})
	if pushed[0].Status != broker.Queued {
		log.Fatal(pushed[0].Reason)
	}

	acks := b.Ack(ctx, tenant, answer.Group, []broker.AckItem{{
		TransactionID: part.Messages[0].TransactionID,
		PartitionID:   part.PartitionID.String(),
		Lease:         answer.Lease.String(),
	}})
	fmt.Println("acknowledged:", acks[0].Success)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
