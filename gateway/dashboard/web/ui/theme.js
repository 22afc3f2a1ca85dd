// Light and dark. The system's setting applies until the user chooses.

import { redraw } from "../core/dom.js";
import { select } from "./widgets.js";

const THEME_ITEM = "waggle.theme";
const theme = () => localStorage.getItem(THEME_ITEM) ?? "system";

export function applyTheme() {
  document.documentElement.dataset.theme = theme();
}

export function themePicker() {
  return select("Theme", ["system", "light", "dark"], theme(), (choice) => {
    localStorage.setItem(THEME_ITEM, choice);
    applyTheme();
    redraw();
  });
}
