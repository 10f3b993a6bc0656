// This file declares what a fragment of Go in the documents may use without declaring it: these imports, and the
// names below. See docs_go_test.go.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/client/inbox"
	"waggle/client/outbox"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/client/worker"
	"waggle/engine"
	"waggle/engine/enginetest"
)

// Order stands for a payload type of the reader's application.
type Order struct{ Total int }

var (
	ctx    context.Context
	c      *client.Client
	db     *sql.DB
	tx     pgx.Tx
	url    string
	orders *client.Stream[Order]
	order  Order
	png    []byte

	// These stand for the reader's own functions.
	check     func(error)
	charge    func(context.Context, Order) error
	resize    func(context.Context, []byte) error
	sendEmail func(context.Context, worker.Message[string]) error
)
