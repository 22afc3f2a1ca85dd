// Asks for a bearer token.

import { setToken, token } from "../core/api.js";
import { h } from "../core/dom.js";
import { card, textForm } from "./widgets.js";

/**
 * Reloads the page, which discards everything that the previous identity read.
 * @param {string} value
 */
export function switchToken(value) {
  setToken(value.trim());
  location.reload();
}

export function signIn() {
  const field = h("input", {
    name: "text",
    type: "password",
    required: true,
    pattern: "[ -~]+",
    autofocus: true,
    autocomplete: "current-password",
  });
  return h(
    "main.sign-in",
    {},
    card(
      "",
      h("img", { src: "icon.svg", alt: "", width: 44, height: 44 }),
      h("h1", {}, "Sign in to Waggle"),
      token() && h("p.banner.bad", { role: "alert" }, "The coordinator did not accept this token."),
      textForm(
        switchToken,
        h("label.field", {}, "Access token", field),
        h("button.primary", {}, "Sign in"),
      ),
      h(
        "p.muted",
        {},
        "Create a token with ",
        h("code", {}, "waggle token new"),
        ". It is kept only in this tab.",
      ),
    ),
  );
}
