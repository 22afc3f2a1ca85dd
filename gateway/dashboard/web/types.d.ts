// Types shared by the dashboard's modules. replies.d.ts describes the server's JSON.

interface Props {
  /** Identifies an element among its siblings across renders. */
  key?: string;
  onclick?: (event: MouseEvent) => unknown;
  oninput?: (event: { target: HTMLInputElement }) => unknown;
  onkeydown?: (event: KeyboardEvent) => unknown;
  onpointermove?: (event: PointerEvent & { currentTarget: Element }) => unknown;
  onsubmit?: (event: SubmitEvent & { target: HTMLFormElement }) => unknown;
  onwheel?: (event: WheelEvent) => unknown;
  [attribute: string]: unknown;
}

interface VNode {
  tag: string;
  props: Props;
  children: VNode[];
}
type Content = VNode | string | number | false | undefined | Content[];
type Columns<Row> = Record<string, (row: Row) => Content>;
type Params = Record<string, string | undefined>;
type Args = Record<string, unknown>;
type Failure = import("./core/api.js").ApiError;
interface Loading<Data> {
  data?: Data;
  error?: Failure;
}
