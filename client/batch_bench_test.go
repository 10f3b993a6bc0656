package client

import (
	"strconv"
	"strings"
	"testing"
)

// BenchmarkPushOf100 encodes the request of a batch with keys.
func BenchmarkPushOf100(b *testing.B) {
	items := make([]Item, 100)
	for i := range items {
		items[i] = Item{Queue: "orders", Key: strconv.Itoa(i), TransactionID: strings.Repeat("t", 20)}
		items[i].Payload = quote(strings.Repeat("abcdefgh", 32))
	}

	encoders := map[string]func([]Item) ([]byte, error){
		"json":    func(items []Item) ([]byte, error) { return appendPush(nil, items) },
		"compact": encodeCompactPush,
	}
	for name, encode := range encoders {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := encode(items); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
