package inbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	_ "github.com/jackc/pgx/v5/stdlib"

	"waggle/client/inbox"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit/examplebroker"
)

// The handler's update commits together with the completion of the inbox row, so the payment is credited once.
func ExampleRun() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	db, err := sql.Open("pgx", examplebroker.DatabaseURL()) // the application's database
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = db.Close() }()

	// In an application, `waggle inbox ddl` prints the table, and a connector fills it.
	table, err := usertable.New(usertable.Inbox, "inbox", nil)
	if err != nil {
		log.Panic(err)
	}
	_, err = db.ExecContext(ctx, table.DDL()+`
		insert into inbox (source, idempotency_key, payload) values ('payments', 'payment-1', '{"amount":25}');
		create table account as select 100 as balance`)
	if err != nil {
		log.Panic(err)
	}

	type Payment struct{ Amount int }
	credit := func(ctx context.Context, tx *sql.Tx, m inbox.Message[Payment]) error {
		defer stop() // a running handler still commits

		_, err := tx.ExecContext(ctx, "update account set balance = balance + $1", m.Value.Amount)
		return err
	}
	err = inbox.Run(ctx, db, inbox.Config{Source: "payments"}, credit)
	if err != nil {
		log.Panic(err)
	}

	var balance int
	err = db.QueryRowContext(context.Background(), "select balance from account").Scan(&balance)
	if err != nil {
		log.Panic(err)
	}
	fmt.Println("balance:", balance)
	// Output:
	// balance: 125
}
