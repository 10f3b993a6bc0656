package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/internal/lib/readable"
)

const pageSize = 25

// page is what page.html renders. It holds only plain strings, which the template escapes.
type page struct {
	Title, Subtitle, Error, Done string
	SignedIn                     bool
	Menu, Buttons                []cell
	Filters                      []field
	Stats                        []stat
	Sections                     []*section
	// A page with a Form is not refreshed.
	Form *form
	// final marks a page that would not be the same if it were requested again.
	final bool
}

// Refreshes reports whether the page keeps itself up to date.
func (p *page) Refreshes() bool { return p.Form == nil && !p.final }

// NeedsScript reports whether the page refreshes, or has a form or rows to select.
func (p *page) NeedsScript() bool {
	return !p.final || slices.ContainsFunc(p.Sections, func(s *section) bool { return s.Bulk != nil })
}

type stat struct{ Label, Value string }

type section struct {
	Title, Code string
	// Empty and Command replace a table without rows.
	Empty, Command string
	Head           []cell
	Rows           [][]cell
	Links          []cell
	Charts         []chart
	Mesh           []meshNode
	Stages         []stageBox
	// Bulk lists the actions for checked rows, and Back the page to return to.
	Bulk []field
	Back string
}

// cell is text, a link, a sparkline, a checkbox or a row of buttons.
type cell struct {
	Text, Href, Class, Spark, Check string
	Current                         bool
	Cells                           []cell
	// Mark is a warning that follows a link.
	Mark string
	// Prose marks a sentence that may have commands in backticks. Data, such as a key, is shown as it is.
	Prose bool
	// queues are those that a button or a checkbox affects, if its address does not name them.
	queues []string
}

type form struct {
	Note, Submit, Cancel, Class string
	Fields                      []field
}

type field struct {
	Name, Label, Help, Type, Value string
	Choices                        []string
}

// section appends a section. A column whose name begins with # holds numbers.
func (p *page) section(title string, columns ...string) *section {
	s := &section{Title: title}
	for _, column := range columns {
		name, numeric := strings.CutPrefix(column, "#")
		s.Head = append(s.Head, cell{Text: name, Class: choose(numeric, "number", "")})
	}
	p.Sections = append(p.Sections, s)
	return s
}

// Stacks reports whether a narrow screen shows each row as a block. Two columns fit if the first is short.
func (s *section) Stacks() bool {
	const shortText = 40
	startsLong := func(row []cell) bool { return len(row) > 0 && len(row[0].Text) > shortText }
	return len(s.Head) > 2 || slices.ContainsFunc(s.Rows, startsLong)
}

// Column returns the heading of a column, which a narrow screen shows above each of its cells.
func (s *section) Column(i int) string {
	if i >= len(s.Head) {
		return ""
	}
	return s.Head[i].Text
}

func (s *section) orElse(empty, command string) *section {
	s.Empty, s.Command = empty, command
	return s
}

func (s *section) add(cells ...cell) { s.Rows = append(s.Rows, cells) }

// omitIfEmpty removes a column in which no row has a value.
func (s *section) omitIfEmpty(column string) { s.omitIfAll(column, text("").Text) }

// omitIfAll removes a column, if the section has it and all rows show this text there.
func (s *section) omitIfAll(column, shown string) {
	at := slices.IndexFunc(s.Head, func(heading cell) bool { return heading.Text == column })
	if at < 0 || slices.ContainsFunc(s.Rows, func(row []cell) bool { return row[at].Text != shown }) {
		return
	}

	s.Head = slices.Delete(s.Head, at, at+1)
	for i, row := range s.Rows {
		s.Rows[i] = slices.Delete(row, at, at+1)
	}
}

func (v *visit) filter(name, label string) string {
	v.Filters = append(v.Filters, field{Name: name, Label: label, Value: v.param(name)})
	return v.param(name)
}

func (v *visit) offset() int {
	offset, _ := strconv.Atoi(v.param("offset"))
	return min(max(offset, 0), 1e9)
}

func (v *visit) pageLinks(s *section, shown int, more bool) {
	if v.offset() > 0 {
		s.Links = append(s.Links, link("Previous", v.here("offset", strconv.Itoa(max(v.offset()-pageSize, 0)))))
	}
	if more {
		s.Links = append(s.Links, link("Next", v.here("offset", strconv.Itoa(v.offset()+shown))))
	}
}

// nextAfter links to the next page of a list that is paged by key.
func (v *visit) nextAfter(s *section, more bool, after string) {
	if v.param("after") != "" {
		s.Links = append(s.Links, link("First", v.here("after", "")))
	}
	if more {
		s.Links = append(s.Links, link("Next", v.here("after", after)))
	}
}

// paged returns the current page of rows.
func paged[T any](v *visit, s *section, rows []T) []T {
	rows = rows[min(v.offset(), len(rows)):]
	v.pageLinks(s, pageSize, len(rows) > pageSize)
	return rows[:min(pageSize, len(rows))]
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

func matches(name, search string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(search))
}

func shorten(s string, runes int) string {
	if short := fmt.Sprintf("%.*s", runes, s); len(short) < len(s) {
		return short + "…"
	}
	return s
}

func text(s string) cell         { return cell{Text: cmp.Or(shorten(s, 2000), "–")} }
func link(s, to string) cell     { return cell{Text: cmp.Or(shorten(s, 300), "(empty)"), Href: to} }
func badge(s, tone string) cell  { return cell{Text: s, Class: "badge " + tone} }
func preview(data []byte) cell   { return cell{Text: shorten(string(data), 120), Class: "mono"} }
func queueLink(name string) cell { return link(name, href("queue", "queue", name)) }

func number[T int | int64](n T) cell {
	digits := strconv.FormatInt(int64(n), 10)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return cell{Text: digits, Class: "number"}
}

func size(bytes int64) cell {
	value, unit := float64(bytes), 0
	for ; value >= 999.5 && unit < 5; unit++ {
		value /= 1000
	}
	return cell{Text: fmt.Sprintf("%.3g %s", value, []string{"B", "kB", "MB", "GB", "TB", "PB"}[unit]), Class: "number"}
}

func seconds(s float64) cell {
	return cell{Text: readable.Duration(time.Duration(s) * time.Second), Class: "number"}
}

func moment(t *time.Time) cell {
	if t == nil || t.IsZero() {
		return text("")
	}
	return cell{Text: t.UTC().Format(time.DateTime), Class: "time"}
}
