import"./index-D-anfKe-.js";import{N as t}from"./NetworkDialog-s5Y_cT-y.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
