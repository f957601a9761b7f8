var e=localStorage.getItem("quinto.theme");e&&(document.documentElement.dataset.theme=e);
