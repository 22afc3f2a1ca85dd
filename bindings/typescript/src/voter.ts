// Runs an agent's onProposal handler and casts its votes.

import type { Agent } from "./agent.js";
import type { Connection } from "./connection.js";
import { isTemporary, Overloaded, WaggleError } from "./errors.js";
import type { ProposalInfo } from "./generated/types.js";
import { HandlerCalls } from "./handler_calls.js";
import { ownerOf } from "./membership.js";

/** For, against, "abstain", options in order of preference, or undefined for no vote. */
export type Ballot = boolean | string | readonly string[] | undefined;
export type ProposalHandler = (proposal: ProposalInfo, agent: Agent) => Ballot | Promise<Ballot>;

const REMEMBERED_MAX = 10_000;

export class Voter {
  // A new membership announces the open proposals again.
  private readonly handled = new Set<string>();
  private readonly calls: HandlerCalls;

  constructor(
    private readonly agent: Agent,
    private readonly decide: ProposalHandler,
    private readonly connection: Connection,
  ) {
    this.calls = new HandlerCalls(connection.closed);
  }

  /** Ends when the agent closes. */
  async run(): Promise<void> {
    for (let missed = false; ; missed = true) {
      const events = this.agent.events("proposal", "lagged");
      try {
        if (missed) await this.handleAll(await this.listOpen());
        for await (const event of events)
          await this.handleAll(
            event.event === "proposal" ? [event.proposal] : await this.listOpen(),
          );
        return;
      } catch (error) {
        if (!(error instanceof Overloaded) || this.connection.closed.aborted) throw error;
      }
    }
  }

  private async handleAll(proposals: ProposalInfo[]): Promise<void> {
    for (const proposal of proposals) await this.calls.run(() => this.handle(proposal));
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
    this.handled.add(name);
    if (this.handled.size > REMEMBERED_MAX) this.handled.delete(this.handled.keys().next().value!);
    try {
      const ballot = await this.decide(proposal, this.agent);
      const vote = typeof ballot === "boolean" ? (ballot ? "for" : "against") : ballot;
      if (vote !== undefined && vote !== null) await this.agent.vote(proposal.id, vote);
    } catch (error) {
      // The other votes may have decided it already.
      if (!(error instanceof WaggleError && error.reason === "closed")) this.report(error);
      if (isTemporary(error)) this.handled.delete(name);
    }
  }

  private report(error: unknown): undefined {
    if (!this.connection.closed.aborted) this.connection.report(error);
  }
}
