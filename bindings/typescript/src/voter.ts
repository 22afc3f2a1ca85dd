// Runs an agent's onProposal handler and casts its votes.

import type { Agent } from "./agent.js";
import type { Connection } from "./connection.js";
import { isTemporary, WaggleError } from "./errors.js";
import type { ProposalInfo } from "./generated/types.js";
import { ownerOf } from "./membership.js";

/** For, against, "abstain", options in order of preference, or undefined for no vote. */
export type Ballot = boolean | string | readonly string[] | undefined;
export type ProposalHandler = (proposal: ProposalInfo, agent: Agent) => Ballot | Promise<Ballot>;

const REMEMBERED_MAX = 10_000;

export class Voter {
  // A new membership announces the open proposals again.
  private readonly handled = new Set<string>();

  constructor(
    private readonly agent: Agent,
    private readonly decide: ProposalHandler,
    private readonly connection: Connection,
  ) {}

  /** Ends when the agent closes. */
  async run(): Promise<void> {
    for await (const event of this.agent.events("proposal", "lagged")) {
      const proposals = event.event === "proposal" ? [event.proposal] : await this.listOpen();
      for (const proposal of proposals) await this.handle(proposal);
    }
  }

  private async listOpen(): Promise<ProposalInfo[]> {
    const listing = await this.agent.proposalList().catch((error) => this.report(error));
    const names = [this.agent.id, ownerOf(this.agent.id)];
    const mayVote = ({ electorate }: ProposalInfo) =>
      names.some((one) => Object.hasOwn(electorate, one));
    return listing?.proposals.filter(mayVote) ?? [];
  }

  private async handle(proposal: ProposalInfo): Promise<void> {
    const name = `${proposal.id} ${proposal.opened_at}`;
    if (this.handled.has(name)) return;
    try {
      const ballot = await this.decide(proposal, this.agent);
      const vote = typeof ballot === "boolean" ? (ballot ? "for" : "against") : ballot;
      if (vote !== undefined && vote !== null) await this.agent.vote(proposal.id, vote);
    } catch (error) {
      // The other votes may have decided it already.
      if (!(error instanceof WaggleError && error.reason === "closed")) this.report(error);
      if (isTemporary(error)) return;
    }
    this.handled.add(name);
    if (this.handled.size > REMEMBERED_MAX) this.handled.delete(this.handled.keys().next().value!);
  }

  private report(error: unknown): undefined {
    if (!this.connection.closed.aborted) this.connection.report(error);
  }
}
