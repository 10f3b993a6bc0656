package address

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var order = Message{
	Topic: "order.paid", Key: "c-7", Queue: "orders", Partition: "p1",
	Headers: map[string]string{"Region": "eu", "region": "us", "X-Tier": "gold", "a.b": "dotted"},
	Payload: []byte(` {"a": {"b": "deep"}, "n": 12345678901234567890, "yes": true, "none": null, "empty": "",
		"items": [{"sku": "s0"}, {"sku": "s1"}], "twice": "first", "tw\u0069ce": "l\u0061st", "half": "\ud800"}`),
}

func render(t *testing.T, kind *Kind, text string, m Message) (string, error) {
	t.Helper()
	template, err := Parse(kind, text)
	require.NoError(t, err, text)
	return template.Render(m)
}

func TestPlaceholdersTakeTheirValues(t *testing.T) {
	for text, want := range map[string]string{
		"{{ topic }}":                               "order.paid",
		"a.{{queue}}.{{\tpartition }}-{{ key }}":    "a.orders.p1-c-7",
		"{{ payload.a.b }}.{{ data.a.b }}":          "deep.deep",
		"{{ payload.n }}.{{ payload.yes }}":         "12345678901234567890.true",
		"{{ payload.items.1.sku }}":                 "s1",
		"{{ payload.twice }}":                       "last",
		"{{ headers.region }}.{{ headers.Region }}": "us.eu",
		"{{ headers.x-tier }}.{{ headers.a.b }}":    "gold.dotted",
		"{{ key | default other }}":                 "c-7",
		"{{ payload.none | default a.b }}":          "a.b",
		`{{ payload.empty|default "x" }}`:           "x",
		`a{{ payload.a.b.c | default '' }}`:         "a",
	} {
		got, err := render(t, NATSSubject, text, order)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestAValueIsNeverGuessed(t *testing.T) {
	for text, want := range map[string]string{
		"a.{{ payload.absent }}":        "{{ payload.absent }}: the value is missing or empty",
		"a.{{ payload.none }}":          "missing or empty",
		"a.{{ payload.empty }}":         "missing or empty",
		"a.{{ payload.items.2.sku }}":   "missing or empty",
		"a.{{ headers.absent }}":        "missing or empty",
		"a.{{ payload.a | default x }}": "an object or an array",
		"a.{{ payload.items }}":         "an object or an array",
		"a.{{ payload.half }}":          "not valid Unicode",
	} {
		_, err := render(t, RoutingKey, text, order)
		require.ErrorContains(t, err, want, text)
	}

	for _, payload := range []string{"", "\xff", `"a"`, `{"a": "b"`, `{"a": "b", }`, strings.Repeat("[", 100_000)} {
		_, err := render(t, RoutingKey, "{{ payload.a }}", Message{Payload: []byte(payload)})
		require.ErrorContains(t, err, "missing or empty")
	}
}

func TestAValueCannotChangeTheMeaningOfAnAddress(t *testing.T) {
	everywhere := []string{"a\r\nb", "a\tb", "a\x00", "\xff", "a\u202e", strings.Repeat("a", 256)}
	for kind, keys := range map[*Kind][]string{
		KafkaTopic:  {"__consumer_offsets", "_schemas", ".", "..", "a b", "a/b", "é", strings.Repeat("a", 250)},
		NATSSubject: {"$JS.API.INFO", "$SYS.a", "_INBOX.a", "*", "a.>", "a b", "a\u00a0b", "a..b", ".a", "a."},
		RoutingKey:  {"amq.rabbitmq.reply-to.a"},
	} {
		for _, key := range append(keys, everywhere...) {
			_, err := render(t, kind, "{{ key | default x }}", Message{Key: key})
			require.ErrorContains(t, err, "no "+kind.noun, "%q", key)
		}

		longest := strings.Repeat("a", kind.maxBytes)
		got, err := render(t, kind, "{{ key }}", Message{Key: longest})
		require.NoError(t, err)
		require.Equal(t, longest, got)

		_, err = render(t, kind, "a{{ key }}", Message{Key: longest})
		require.ErrorContains(t, err, "the limit is")
	}

	_, err := render(t, RoutingKey, "{{ topic }}{{ key }}", Message{Topic: "am", Key: "q.gen-1"})
	require.ErrorContains(t, err, "reserved")

	got, err := render(t, RoutingKey, "{{ key }}", Message{Key: "{{ topic }} #", Topic: "t"})
	require.NoError(t, err)
	require.Equal(t, "{{ topic }} #", got)
}

func TestBadTemplatesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"{{ tpoic }}":                    `unknown placeholder "tpoic"`,
		"{{ payload }}":                  "unknown placeholder",
		"{{ headers. }}":                 "unknown placeholder",
		"{{ key.a }}":                    "unknown placeholder",
		"{{ }}":                          "one name",
		"{{ payload.items[0] }}":         "one name",
		"{{ payload.a..b }}":             "single dots",
		"{{ topic":                       "without }}",
		"{{ topic }}}":                   "brace outside",
		"{{ key | upper }}":              "only a default",
		"{{ key | default }}":            "only a default",
		"{{ key | default * }}":          "cannot contain '*'",
		`a.{{ key | default "" }}`:       "with its defaults",
		"a b.{{ key }}":                  "cannot contain ' '",
		"$JS.{{ key }}":                  "reserved",
		"a..{{ key }}":                   "two in a row",
		strings.Repeat("{{key}}", 17):    "at most 16 placeholders",
		strings.Repeat("a", 1025):        "at most 1024 bytes",
		"{{ data" + dots(17) + " }}":     "1 to 16 names",
		"a" + dots(127) + "{{ topic }}.": "the limit is 255",
	} {
		_, err := Parse(NATSSubject, text)
		require.ErrorContains(t, err, want, text)
	}
}

func dots(steps int) string { return strings.Repeat(".a", steps) }

// safe states the rules a second time, without the package's code.
var safe = map[*Kind]*regexp.Regexp{
	KafkaTopic:  regexp.MustCompile(`^[A-Za-z0-9.-][\w.-]{0,248}$`),
	NATSSubject: regexp.MustCompile(`^[^$_.*>\pZ\pC][^.*>\pZ\pC]*(\.[^.*>\pZ\pC]+)*$`),
	RoutingKey:  regexp.MustCompile(`^[^\p{Cc}]+$`),
}

func TestAnAddressIsTheExactConcatenationOrAnError(t *testing.T) {
	random := rand.New(rand.NewPCG(37, 4))
	pieces := []string{"a", "b", "Z9", "-", "x.y", "q", "_", ".", "$", "*", ">", " ", "\n", "é", `"`, "{{ key }}", ""}
	piece := func() string { return pieces[random.IntN(1+random.IntN(len(pieces)))] }

	rendered := 0
	for range 2000 {
		m := Message{Key: piece() + piece(), Headers: map[string]string{"h": piece()}}
		field := piece() + piece()
		var err error
		m.Payload, err = json.Marshal(map[string]any{"before": []any{field, nil}, "list": []string{piece(), field}})
		require.NoError(t, err)

		parts := [][2]string{
			{"{{ key }}", m.Key},
			{"{{headers.H}}", m.Headers["h"]},
			{"{{ data.list.1 }}", field},
			{"{{ topic | default d }}", "d"},
			{"fixed", "fixed"},
		}
		text, want := "", ""
		for range 1 + random.IntN(4) {
			part := parts[random.IntN(len(parts))]
			text, want = text+part[0], want+part[1]
		}

		for kind, pattern := range safe {
			got, err := render(t, kind, text, m)
			if err == nil {
				require.Equal(t, want, got)
				require.Regexp(t, pattern, got)
				rendered++
			}
		}
	}
	require.Greater(t, rendered, 3000)
}

func FuzzTemplate(f *testing.F) {
	f.Add("a.{{ payload.items.1.sku }}.{{ key | default 'x' }}", "k", order.Payload)
	f.Add("{{key}}{{data.a}}", "$JS", []byte(`{"a":".API"}`))

	f.Fuzz(func(t *testing.T, text, key string, payload []byte) {
		for kind, pattern := range safe {
			template, err := Parse(kind, text)
			if err != nil {
				continue
			}

			got, err := template.Render(Message{Key: key, Topic: key, Payload: payload})
			if err == nil {
				require.Regexp(t, pattern, got)
				require.LessOrEqual(t, len(got), 255)
			}
		}
	})
}
