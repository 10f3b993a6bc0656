package dashboard

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"waggle/api/frontend/exists"
)

// The choices of the field "notation".
const (
	asText   = "text"
	asHex    = "hexadecimal"
	asBase64 = "base64"
)

const anyState = "any"

// searchResult is the response of GET /api/v1/resources/messages.
type searchResult struct {
	Messages             []message
	Scanned, Unreadable  int64
	NextAfter, StoppedBy string
	Reached              time.Time
}

// hitLimit reports whether the scan ended at one of its limits, and not because the page was full.
func (r *searchResult) hitLimit() bool { return r.NextAfter != "" && r.StoppedBy != "page" }

// messages lists messages, or finds one by its ID.
func (v *visit) messages() {
	v.Subtitle = "Viewing consumes nothing"
	v.addSearchFields()
	queue, partition := v.param("queue"), v.param("partition")
	if id := v.param("id"); id != "" {
		v.found(v.find(queue, partition, id))
		return
	}

	// A filter can make the broker read far more than it returns.
	isFiltered := cmp.Or(v.param("key"), v.param("header"), v.param("payload"), v.searchedState()) != ""
	v.final = isFiltered

	query, err := v.searchQuery()
	if !v.ok(err) {
		return
	}
	result, err := get[searchResult](v, "resources/messages", query...)
	if !v.ok(err) {
		return
	}
	if len(result.Messages) == 0 && !v.found(exists.Partition(v.ctx, v.client, queue, partition)) {
		return
	}

	v.final = isFiltered || result.hitLimit()
	if v.final {
		v.Subtitle += ". A search is not refreshed: press Search to repeat it"
	}
	v.showMatches(&result)
}

func (v *visit) addSearchFields() {
	states := []string{anyState, "pending", "processing", "completed", "dead letter"}
	v.Filters = []field{
		{Name: "queue", Label: "Queue"},
		{Name: "partition", Label: "Partition"},
		{Name: "id", Label: "Message or transaction ID"},
		{Name: "state", Label: "State", Choices: states},
		{Name: "key", Label: "Key equals"},
		{Name: "header", Label: "Header: name or name=value"},
		{Name: "payload", Label: "Payload contains (case matters)"},
		{Name: "notation", Label: "Key, value and payload as", Choices: []string{asText, asHex, asBase64}},
		{Name: "from", Label: "Pushed from (UTC)", Type: "datetime-local"},
		{Name: "before", Label: "Pushed before (UTC)", Type: "datetime-local"},
	}
	for i := range v.Filters {
		v.Filters[i].Value = v.param(v.Filters[i].Name)
	}
}

// searchedState returns the API's name of the selected state, or "" for any.
func (v *visit) searchedState() string {
	if v.param("state") == anyState {
		return ""
	}
	return strings.ReplaceAll(v.param("state"), " ", "_")
}

// searchQuery turns the form into pairs of API parameters and values.
func (v *visit) searchQuery() ([]string, error) {
	headerName, headerValue, _ := strings.Cut(v.param("header"), "=")
	query := []string{
		"queue", v.param("queue"), "partition", v.param("partition"), "status", v.searchedState(),
		"header", headerName, "from", v.param("from"), "before", v.param("before"),
		"after", v.param("after"), "limit", strconv.Itoa(pageSize),
	}

	for _, term := range []struct{ parameter, label, value string }{
		{"keyBase64", "key", v.param("key")},
		{"headerValueBase64", "header's value", headerValue},
		{"containsBase64", "payload", v.param("payload")},
	} {
		value, err := decodeTerm(term.value, v.param("notation"))
		if err != nil {
			problem := fmt.Sprintf("The %s is not valid %s.", term.label, v.param("notation"))
			return nil, refuse(http.StatusBadRequest, problem+" Correct it, or choose text.")
		}
		query = append(query, term.parameter, base64.StdEncoding.EncodeToString(value))
	}
	return query, nil
}

// decodeTerm accepts hexadecimal with spaces, as the pages show it.
func decodeTerm(term, notation string) ([]byte, error) {
	switch notation {
	case asHex:
		return hex.DecodeString(strings.Join(strings.Fields(term), ""))
	case asBase64:
		return base64.StdEncoding.DecodeString(strings.TrimSpace(term))
	default:
		return []byte(term), nil
	}
}

// showMatches adds the table, and for a search a report of how far it has come.
func (v *visit) showMatches(result *searchResult) {
	scanned := v.earlierCount("scanned") + result.Scanned
	unreadable := v.earlierCount("unreadable") + result.Unreadable

	var links []cell
	if v.param("after") != "" {
		links = append(links, link("Newest", v.here("after", "", "scanned", "", "unreadable", "")))
	}
	if result.NextAfter != "" {
		next := v.here("after", result.NextAfter, "scanned", countText(scanned), "unreadable", countText(unreadable))
		links = append(links, link(choose(result.hitLimit(), "Continue the search", "Next"), next))
	}

	if v.final {
		title := choose(result.NextAfter == "", "Search finished", "Search not finished")
		report := v.section(title).orElse(scanReport(result, scanned, unreadable), "")
		report.Links = links
		if len(result.Messages) == 0 {
			report.Empty += " " + v.noMatchText(result, unreadable)
			return
		}
		links = nil
	}

	s := v.section("Newest first", "Pushed", "Queue", "Partition", "#Offset", "Key", "Status", "Payload")
	s.Links = links
	if cmp.Or(v.param("after"), v.param("from"), v.param("before")) == "" {
		s.orElse("No messages found. Push one:", pushCommand)
	} else {
		s.orElse("No retained message is in this range.", "")
	}

	for i := range result.Messages {
		m := &result.Messages[i]
		at := moment(&m.CreatedAt)
		at.Href = href("message", "partitionId", m.PartitionID, "id", m.ID, "transactionId", m.TransactionID)
		s.add(at, queueLink(m.Queue), text(m.Partition), number(m.Segment.Seq+m.Segment.FrameIdx),
			text(shorten(keyText(m.Key, m.Wire), 200)), m.badge(), listedPayload(m))
	}
}

func listedPayload(m *message) cell {
	if m.ReadError != "" {
		return text("(" + m.ReadError + ")")
	}
	if !m.PayloadAvailable {
		return text(choose(m.IsEncrypted, "(encrypted, and this broker cannot decrypt it)", "(cannot be read)"))
	}
	return payloadPreview(m.Data, m.Wire)
}

// earlierCount returns a total of the search's earlier pages, which their links carry.
func (v *visit) earlierCount(name string) int64 {
	count, _ := strconv.ParseInt(v.param(name), 10, 64) // absent on the first page
	return min(max(count, 0), 1e15)
}

// countText is empty for 0, which leaves the parameter out.
func countText(count int64) string {
	return choose(count == 0, "", strconv.FormatInt(count, 10))
}

func messageCount(count int64) string {
	return number(count).Text + choose(count == 1, " message", " messages")
}

// scanReport says how far a search has looked, on all of its pages together.
func scanReport(result *searchResult, scanned, unreadable int64) string {
	report := fmt.Sprintf("Scanned %s, back to the oldest one selected.", messageCount(scanned))
	if result.NextAfter != "" {
		report = fmt.Sprintf("Scanned %s, newest first, back to %s UTC. Older ones have not been scanned",
			messageCount(scanned), moment(&result.Reached).Text)
		report += choose(result.hitLimit(), ": the scan reached its limit on "+result.StoppedBy+".", ".")
	}

	if unreadable > 0 {
		report += fmt.Sprintf(" %s could not be read and may match. "+
			"Check this broker's encryption keys and object store.", messageCount(unreadable))
	}
	return report
}

// noMatchText claims that nothing matches only if this page has examined everything.
func (v *visit) noMatchText(result *searchResult, unreadable int64) string {
	switch {
	case v.param("after") != "":
		return "This part of the search found no further match."
	case result.NextAfter != "" || unreadable > 0:
		return "Nothing was found so far."
	default:
		return "No message matches."
	}
}
