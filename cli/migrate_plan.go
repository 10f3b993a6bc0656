package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/feature/upgrade"
	"waggle/internal/domain/health"
	"waggle/internal/storage/compat"
)

// planTimeout bounds the reads of a plan, which a locked table would hold up. spoolsTimeout bounds its requests.
const planTimeout, spoolsTimeout = 2 * time.Minute, 10 * time.Second

// migratePlanCmd prints the steps of an upgrade or a rollback.
type migratePlanCmd struct {
	Migrator
	To      string   `env:"-" placeholder:"RELEASE" help:"Release to go to, such as 0.7.0. Defaults to this build."`
	Rolling bool     `env:"-" help:"Count downtime as an obstacle, for a script that replaces one broker at a time."`
	URL     []string `name:"url" sep:"," default:"http://127.0.0.1:6632" help:"Brokers, to check spools and access."`
	Token   string   `secret:"" help:"Admin token, to check the spools and the settings for JWTs."`

	// These are the settings of the new brokers.
	OptOuts     AccessOptOuts `embed:""`
	StrictQueen bool          `help:"The new brokers match Queen 1.x."`
	Connectors  string        `help:"Connectors file of the new brokers, to check its HTTP sources."`
}

// Run implements the command.
func (c *migratePlanCmd) Run(ctx context.Context, s *Session) error {
	target, err := c.target(s)
	if err != nil {
		return usageError("--to: %w", err)
	}
	address, err := c.direct()
	if err != nil {
		return err
	}

	reading, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	facts, err := upgrade.Gather(reading, address, s.Version, target)
	if err != nil {
		return databaseError(err)
	}
	if facts.HasLiveSpools() {
		facts.Spools = c.askSpools(ctx)
	}
	c.readAccess(ctx, facts, target)

	plan := upgrade.Make(facts, target)
	c.addURL(plan)
	if c.Rolling {
		plan.ForbidDowntime()
	}
	if err := c.print(s.Stdout, plan, func(w io.Writer) { writePlan(w, plan) }); err != nil {
		return err
	}
	if len(plan.Obstacles) > 0 {
		return errors.New("resolve " + health.Counted(len(plan.Obstacles), "obstacle") + ", and plan again")
	}
	return nil
}

func (c *migratePlanCmd) target(s *Session) (upgrade.Target, error) {
	if c.To == "" || c.To == s.Version {
		return upgrade.ThisBuild(s.Version), nil
	}
	return upgrade.ParseTarget(c.To)
}

// addURL leads the remedies to the brokers that the plan was told of.
func (c *migratePlanCmd) addURL(plan upgrade.Plan) {
	connection := &Connection{URL: c.URL}
	cl, err := connection.connect()
	if err != nil {
		return // askSpools reports it
	}
	defer cl.Close()

	for _, notice := range slices.Concat(plan.Obstacles, plan.Warnings) {
		for _, item := range notice.Items {
			for i, command := range item.Commands {
				usesDatabase := command.Group() == "migrate" || command.Group() == "api-key" && c.Token == ""
				if urls := cl.URLs(); !usesDatabase && !slices.Equal(urls, []string{client.DefaultURL}) {
					item.Commands[i] = command.With("--url", strings.Join(urls, ","))
				}
			}
		}
	}
}

func (c *migratePlanCmd) askSpools(ctx context.Context) []upgrade.Spool {
	ctx, cancel := context.WithTimeout(ctx, spoolsTimeout)
	defer cancel()

	cl, err := client.New(client.Config{URLs: c.URL, Token: c.Token, Rounds: 1, NoDiscovery: true})
	if err != nil {
		return []upgrade.Spool{{Unknown: "--url: " + err.Error()}}
	}
	defer cl.Close()
	answers, err := askSpools(ctx, cl, (*client.Admin).Spool)
	if err != nil {
		return []upgrade.Spool{{Unknown: err.Error()}}
	}

	var spools []upgrade.Spool
	for _, answer := range answers {
		if answer.Error != "" {
			spools = append(spools, upgrade.Spool{Broker: answer.Broker, Unknown: answer.Broker + ": " + answer.Error})
		} else if status := answer.Spool; status != nil {
			spools = append(spools, upgrade.Spool{
				Broker: answer.Broker, Maintenance: status.Maintenance,
				Pending: status.PendingMessages, KeptFiles: int64(status.KeptFiles),
			})
		}
	}
	return spools
}

func writePlan(w io.Writer, plan upgrade.Plan) {
	direction, downtime := "Upgrade", "without downtime"
	if plan.Rollback {
		direction = "Rollback"
	}
	if plan.Downtime {
		downtime = "with downtime"
	}

	printf(w, "%s\n", plan.State)
	if len(plan.Steps) == 0 && len(plan.Obstacles) == 0 {
		printf(w, "The cluster runs %s, and nothing is left to do.\n", plan.To)
	} else {
		printf(w, "%s to %s, %s.\n", direction, plan.To, downtime)
	}
	writeNotices(w, "In the way", plan.Obstacles)
	writeNotices(w, "Warnings", plan.Warnings)

	if len(plan.Loses) > 0 {
		printf(w, "\nData that would go, if there is any\n")
	}
	for _, data := range plan.Loses {
		printf(w, "  - %s.\n", data)
	}

	if len(plan.Steps) > 0 {
		printf(w, "\nSteps\n")
	}
	for i, step := range plan.Steps {
		printf(w, "  %d. %s.\n", i+1, step.Text)
		if step.Command != nil {
			printf(w, "       $ %s\n", shellLine(step.Command))
		}
	}
}

func writeNotices(w io.Writer, heading string, notices []upgrade.Notice) {
	if len(notices) > 0 {
		printf(w, "\n%s\n", heading)
	}

	for _, notice := range notices {
		printf(w, "  - %s.\n", notice.Text)
		if notice.Remedy != "" {
			printf(w, "    %s.\n", notice.Remedy)
		}
		for _, item := range notice.Items {
			printf(w, "      %s\n", item.Text)
			for _, command := range item.Commands {
				printf(w, "        $ %s\n", shellLine(command))
			}
		}
		if notice.More > 0 {
			printf(w, "      and %d more\n", notice.More)
		}
	}
}

func shellLine(command compat.Command) string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = show.ShellWord(word)
	}
	return strings.Join(words, " ")
}
