package cli

import (
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Standby returns the standby command, which shows a standby site and moves the service to it.
func Standby() Command {
	return Command{
		Name: "standby", Args: "COMMAND", Summary: "show a standby site, switch to it, or promote it after a disaster",
		Help: "A standby site receives the cluster's log and serves no clients. Start its nodes with " +
			"\"triagemq server --site NAME --join ADDRESSES\". Give --url the nodes of both sites, and " +
			"each command finds the node that it needs. docs/operations/standby.md has a runbook and a " +
			"drill.",
		Details: "The commands that change something need the administrator tag. Other commands, such as \"triagemq " +
			"queue list\", use a node of the active site, and use a standby only if no other node in --url " +
			"responds.",
		Commands: []Command{
			{Name: "status", Args: "[flags]", Run: standbyStatus,
				Summary: "show the sites, the lag of the standbys and what to do next",
				Help: "Shows the active site, and each node's role, lag and last contact. The command asks every " +
					"node in --url, and works without a leader.\n\n" +
					"The exit code is 0 if a standby site is ready to take over, and 4 if something needs " +
					"attention.",
				Example: "triagemq standby status\n" +
					"triagemq standby status --url http://east-1:15672,http://west-1:15672 --json",
				Details: "The lack of a standby needs attention too. The command needs no login on a node's own " +
					"machine. With --json, it prints the API's status of the sites. It adds the problem " +
					"not_fenced if a node in --url has not heard of a promotion."},
			{Name: "switch", Args: "[--to SITE | --abort] [flags]", Run: switchSite,
				Summary: "make the standby site active without losing anything",
				Help: "Makes a standby site active while both sites are running. The old site becomes the " +
					"standby. No confirmed message is lost.\n\n" +
					"First, the new site takes over the Raft votes. If that takes longer than --timeout, the switch is " +
					"undone. Then deliveries stop for up to --drain, so that consumers can finish their " +
					"messages. Finally, the old site closes its connections, and clients must connect to the " +
					"new site.\n\n" +
					"The command waits for the result, and the exit code is 1 if the switch was undone. The " +
					"switch continues if you interrupt the command. --abort undoes a switch before the drain " +
					"begins.",
				Example: "triagemq standby switch --to west\n" +
					"triagemq standby switch --to west --drain 1m\n" +
					"triagemq standby switch --abort",
				Details: "The exit code of --abort is 3 if it is too late. With --json, the command prints the " +
					"API's status of the sites."},
			{Name: "promote", Args: "[--" + dataLossFlag + "] [flags]", Run: promoteSite,
				Summary: "make the standby site active after the active site is lost",
				Help: "Use this command when the active site is lost. If that site still works, use \"triagemq " +
					"standby switch\", which loses nothing.\n\n" +
					"The command first shows what may be lost. Without --yes-i-may-lose-data, it changes " +
					"nothing. With the flag, the standby with the most data restarts as the first node of a new " +
					"cluster, and the other nodes of its site join it. The command waits until the site serves " +
					"clients.\n\n" +
					"The old site stops serving as soon as the sites can reach each other. Until then, both may " +
					"serve.",
				Example: "triagemq standby promote --url http://west-1:15672\n" +
					"triagemq standby promote --url http://west-1:15672 --yes-i-may-lose-data",
				Details: "Without --yes-i-may-lose-data, the exit code is 2. With --json, the command prints the " +
					"plan. If it has promoted the site, the field new_cluster has the ID of the new cluster."},
			{Name: "fence", Args: "[--lift] [flags]", Run: fenceSite,
				Summary: "stop the old site from serving clients",
				Help: "Makes a cluster close its client connections and stop its schedules. Use it before a " +
					"promotion if you can still reach the old site, or afterwards if the sites cannot reach " +
					"each other. It needs no quorum, and the fence survives restarts. The nodes still answer " +
					"reads and write backups.\n\n" +
					"--lift removes the fence, unless another site has been promoted. The exit code is 4 if a " +
					"node of the old site did not answer.",
				Example: "triagemq standby fence --url http://east-1:15672\n" +
					"triagemq standby fence --url http://east-1:15672 --lift",
				Details: "With --json, the command lists the nodes in the fields reached and missed."},
			{Name: "rejoin", Args: "[flags]", Run: rejoinSite,
				Summary: "make the old site a standby of the promoted site",
				Help: "Makes the nodes of the old site restart and join the promoted site as standbys. Each " +
					"node moves its data to a subdirectory named superseded-TIME, which you can delete later.\n\n" +
					"The command is refused if a node may have messages that the promoted site lacks. Copy them " +
					"with \"triagemq standby copy\" first, or give them up with --abandon-messages. " +
					"The exit code is 4 if a node did not answer. Run the command again when that node is back.",
				Example: "triagemq standby rejoin --url http://east-1:15672",
				Details: "The exit code is 3 if a node may have messages that have not been copied. With --json, " +
					"the command lists the nodes in the fields reached and missed."},
		},
	}
}

// openSites parses the flags, and asks every node in --url for its view of the sites.
func (cmd *apiCommand) openSites() (api.SiteViews, error) {
	if _, err := cmd.open(0); err != nil {
		return nil, err
	}
	return api.GetSiteViews(cmd.in.Context, cmd.Client)
}

// at returns a client for the node that gave a view.
func (cmd *apiCommand) at(view *api.SiteView) *api.Client { return cmd.WithURLs([]string{view.URL}) }
