package upgrade

import "fmt"

// checkFields warns of the requests that older brokers tolerate. Only their logs show whether clients send any.
func (p *planner) checkFields() {
	if !p.closesDefaults() || p.Access.StrictQueen {
		return
	}
	p.warn(Notice{
		Name: "fields",
		Text: fmt.Sprintf("Brokers of %s refuse a request with a field or parameter that they would ignore", p.To),
		Remedy: "Correct the clients that the brokers log as WG0520. " +
			"To find the rest, try the clients against a test broker of the new build",
	})
}
