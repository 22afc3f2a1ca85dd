// Positions in a swarm's history.

export interface Position {
  epoch: string;
  revision: number;
}

export function parseCursor(cursor: string): Position {
  const [epoch = "", revision = "0"] = cursor.split("@");
  return { epoch, revision: parseInt(revision) };
}

export function isBefore(first: Position, second: Position | undefined): boolean {
  return first.epoch === second?.epoch && first.revision < second.revision;
}
