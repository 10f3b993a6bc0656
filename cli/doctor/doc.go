// Package doctor diagnoses a deployment without modifying it. It queries the brokers over HTTP, inspects the database, and
// reports findings in order of severity, each with a remedy.
//
// [Examine] collects [Facts] and evaluates the rules, which are pure functions from Facts to findings, one file per area.
// Data that could not be collected is nil in Facts and is reported as the not-looked-at finding.
//
// Each finding has a fixed severity and a name that is stable across versions. Findings are defined in table.go, from which
// the table in docs/reference/doctor.md is generated.
package doctor
