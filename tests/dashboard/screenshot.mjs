// Saves the manual's picture of the overview page. Usage: node screenshot.mjs DEMO PICTURE

import { Fixture, launchBrowser } from "./fixture.mjs";

const CHART_MS = 25_000; // fills the charts; after 30 s, further findings would push them out

const [demoScript, path] = process.argv.slice(2);
const browser = await launchBrowser();
const page = await browser.newPage({
  viewport: { width: 1280, height: 1000 },
  colorScheme: "light",
  reducedMotion: "reduce",
});
const site = new Fixture(page);
try {
  const demo = site.start("python3", ["-B", demoScript, "--port", "0"], "SIGTERM");
  [site.url] = /http:\/\/[^/]+/.exec(await demo.nextLine());
  await site.open("overview");
  await page.waitForTimeout(CHART_MS);
  await site.sees("dead dependency", ".finding");
  await site.sees("checks passed");
  await page.screenshot({ path });
  console.log(path);
} finally {
  await site.close();
  await browser.close();
}
